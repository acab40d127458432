//! Writes types by their public paths, so that a record does not depend on imports, on type aliases
//! or on the file that defines a type.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use quote::ToTokens;
use syn::Item;

use super::is_exported;
use super::names::{Modules, Name};

/// Where tokens are written.
#[derive(Clone, Copy)]
pub(super) struct Scope<'a> {
    pub(super) module: &'a [String],
    /// What `Self` stands for.
    pub(super) owner: &'a str,
}

/// Spells tokens, and notes the types of the workspace that they name.
pub(super) struct Speller<'a> {
    pub(super) modules: &'a Modules,
    pub(super) paths: &'a BTreeMap<Name, Vec<String>>,
    pub(super) named: BTreeSet<Name>,
}

impl Speller<'_> {
    /// The public paths of an item: those in `cortado`, if it has any. A type that programs get but can't name
    /// has a path with `_`.
    pub(super) fn paths_of(&self, name: &Name) -> Vec<String> {
        let unnamed = || vec![format!("{}::_::{}", name[0], name[name.len() - 1])];
        let mut paths = self.paths.get(name).cloned().unwrap_or_else(unnamed);
        if paths.iter().any(|path| is_exported(path)) {
            paths.retain(|path| is_exported(path));
        }
        paths
    }

    /// All spellings of the tokens: a type with several public paths gives one for each path.
    pub(super) fn spell(&mut self, scope: Scope<'_>, tokens: impl ToTokens) -> Vec<String> {
        let tokens: Vec<_> = tokens.into_token_stream().into_iter().collect();
        let (mut spellings, mut rest) = (vec![String::new()], &tokens[..]);
        while !rest.is_empty() {
            let (next, used) = self.spell_first(scope, rest);
            let joined = |start| next.iter().map(move |next| join(start, next));
            spellings = spellings.iter().map(String::as_str).flat_map(joined).collect();
            rest = &rest[used..];
        }
        spellings.iter().map(|text| text.trim_end_matches([',', ' ']).replace(", >", ">")).collect()
    }

    /// The spellings of the first word, sign or group, and the number of its tokens.
    fn spell_first(&mut self, scope: Scope<'_>, tokens: &[TokenTree]) -> (Vec<String>, usize) {
        let text = |text: &str, used| (vec![text.to_owned()], used);
        match tokens {
            [TokenTree::Punct(sign), next, ..] if sign.as_char() == '\'' => {
                text(&format!("'{next}"), 2)
            }
            [TokenTree::Punct(sign), _, ..] if sign.as_char() == '-' => text(" -> ", 2),
            [TokenTree::Punct(sign), ..] => match sign.as_char() {
                sign @ (',' | ';' | ':') => text(&format!("{sign} "), 1),
                sign @ ('+' | '=') => text(&format!(" {sign} "), 1),
                sign => text(&sign.to_string(), 1),
            },
            [TokenTree::Group(group), ..] => {
                let (open, close) = match group.delimiter() {
                    Delimiter::Parenthesis => ("(", ")"),
                    Delimiter::Bracket => ("[", "]"),
                    Delimiter::Brace | Delimiter::None => ("{", "}"),
                };
                let inner = self.spell(scope, group.stream()).into_iter();
                (inner.map(|inner| format!("{open}{inner}{close}")).collect(), 1)
            }
            [TokenTree::Ident(_), ..] => {
                let path = leading_path(tokens);
                (self.spell_path(scope, &path), 3 * path.len() - 2)
            }
            _ => text(&tokens[0].to_string(), 1),
        }
    }

    fn spell_path(&mut self, scope: Scope<'_>, path: &[String]) -> Vec<String> {
        match path {
            [word] if word == "Self" => return vec![scope.owner.to_owned()],
            [word] if word == "self" => return vec![word.clone()],
            _ => {}
        }
        let name = self.modules.resolve(scope.module, path);
        let scope = Scope { module: &name[..name.len() - 1], ..scope };
        let stands_for: TokenStream = match self.modules.item(&name) {
            Some(Item::Type(alias)) if alias.generics.params.is_empty() => {
                alias.ty.to_token_stream()
            }
            Some(Item::Const(constant)) => constant.expr.to_token_stream(),
            // A type that a macro declares has no item, but it has a public path.
            None if name.len() == 1 || !self.paths.contains_key(&name) => {
                return vec![name.join("::")];
            }
            _ => {
                self.named.insert(name.clone());
                return self.paths_of(&name);
            }
        };
        self.spell(scope, stands_for)
    }
}

/// The segments of the path at the start of the tokens.
fn leading_path(mut tokens: &[TokenTree]) -> Name {
    let mut path = vec![tokens[0].to_string()];
    while let [_, TokenTree::Punct(one), TokenTree::Punct(two), TokenTree::Ident(next), ..] = tokens
        && (one.as_char(), two.as_char()) == (':', ':')
    {
        path.push(next.to_string());
        tokens = &tokens[3..];
    }
    path
}

/// Joins two texts, with a blank between two words.
fn join(start: &str, next: &str) -> String {
    let is_word = |sign: char| sign.is_alphanumeric() || sign == '_';
    let blank = if start.ends_with(is_word) && next.starts_with(is_word) { " " } else { "" };
    format!("{start}{blank}{next}")
}
