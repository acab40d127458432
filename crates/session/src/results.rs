//! What statements give: answers, their rows, and the writers of these rows.

pub(crate) mod answer;
pub(crate) mod csv;
pub(crate) mod json;
pub(crate) mod report;
pub(crate) mod row;
pub(crate) mod rows;
pub(crate) mod temporary;
