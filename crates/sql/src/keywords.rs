//! The words that the parser reserves for the clauses of other databases, and that can also name columns.

use sqlparser::keywords::Keyword;
use sqlparser::keywords::Keyword::{
    ALL, ANALYZE, BY, CLUSTER, CUBE, DISTINCT, DISTRIBUTE, EXCLUDE, EXPLAIN, MINUS, NoKeyword,
    ROLLUP, SELECT, SORT, TABLE, TOP, VALUES, VIEW, WITH,
};
use sqlparser::tokenizer::{Token, TokenWithSpan};

/// The keyword that a token is, if any.
pub(crate) const fn keyword_of(token: &Token) -> Keyword {
    if let Token::Word(word) = token { word.keyword } else { NoKeyword }
}

/// Whether a token is more than a blank or a comment.
pub(crate) const fn is_significant(token: &Token) -> bool {
    !matches!(token, Token::Whitespace(_))
}

/// Makes a name of a keyword.
pub(crate) const fn unreserve(token: &mut Token) {
    if let Token::Word(word) = token {
        word.keyword = NoKeyword;
    }
}

/// Makes a name of each such word whose neighbours show that it begins no clause.
pub(crate) fn unreserve_names(tokens: &mut [TokenWithSpan]) {
    let tokens = tokens.iter_mut().map(|placed| &mut placed.token);
    let mut tokens = tokens.filter(|token| is_significant(token)).peekable();
    let mut before = &Token::SemiColon;
    while let Some(token) = tokens.next() {
        if is_name(before, keyword_of(token), tokens.peek().map_or(&Token::EOF, |next| &**next)) {
            unreserve(token);
        }
        before = token;
    }
}

fn is_name(before: &Token, word: Keyword, next: &Token) -> bool {
    let (follows_comma, has_list) = (matches!(before, Token::Comma), matches!(next, Token::LParen));
    match word {
        _ if matches!(before, Token::SemiColon) => false,
        CLUSTER | DISTRIBUTE | SORT => keyword_of(next) != BY,
        TOP => !has_list && !matches!(next, Token::Number(..)),
        CUBE | ROLLUP => !has_list && keyword_of(before) != WITH,
        // The list of a `SELECT` may end with a comma, so the parser would take these for what follows it.
        ANALYZE | EXCLUDE | EXPLAIN | VALUES | VIEW => follows_comma && !has_list,
        MINUS => {
            let has_query = matches!(keyword_of(next), ALL | DISTINCT | SELECT | TABLE | VALUES);
            follows_comma && !has_list && !has_query
        }
        _ => false,
    }
}
