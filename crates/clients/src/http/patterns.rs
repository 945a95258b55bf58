//! Finds the entry of `status` that applies to a response.

use rashomon_history::Call;
use serde_json::Value as Json;

use super::api::{BodyPattern, Request, ResponsePattern, Statuses};
use super::response::{Response, StatusMeaning, returns_value};

impl Response {
    /// The meaning that the description gives to this response. Entries about the body come before status codes, and the lists of
    /// the request before the `shared` ones.
    pub(super) fn listed_meaning(&self, call: &Call, request: &Request, shared: &Statuses) -> Option<StatusMeaning> {
        let tables = [&request.status, shared];
        let by_body = tables.into_iter().find_map(|statuses| self.meaning_of_body(call, statuses));
        by_body.or_else(|| tables.into_iter().find_map(|statuses| self.meaning_of_status(statuses)))
    }

    fn meaning_of_status(&self, Statuses { ok, fail, info, nil, not_leader }: &Statuses) -> Option<StatusMeaning> {
        let lists = [
            (not_leader, StatusMeaning::NotLeader),
            (ok, StatusMeaning::Ok),
            (fail, StatusMeaning::Fail),
            (info, StatusMeaning::Info),
            (nil, StatusMeaning::Nil),
        ];
        let pattern = ResponsePattern::Status(self.status);
        lists.into_iter().find_map(|(list, meaning)| list.contains(&pattern).then_some(meaning))
    }

    fn meaning_of_body(&self, call: &Call, statuses: &Statuses) -> Option<StatusMeaning> {
        let matches = |list: &[ResponsePattern]| list.iter().any(|pattern| self.body_matches(pattern));
        // "Not found" must not make a write count as done.
        let is_nil = (returns_value(call) || call.only_reads()) && matches(&statuses.nil);
        let is_ok = matches(&statuses.ok);
        let is_not_leader = matches(&statuses.not_leader);
        let has_failed = is_not_leader || matches(&statuses.fail);
        // A wrong `ok` or `fail` would cause false alarms, so entries that disagree leave the outcome unknown.
        let is_contradictory = has_failed && (is_ok || is_nil);
        let meanings = [
            (is_contradictory || matches(&statuses.info), StatusMeaning::Info),
            (is_not_leader, StatusMeaning::NotLeader),
            (has_failed, StatusMeaning::Fail),
            (is_nil, StatusMeaning::Nil),
            (is_ok, StatusMeaning::Ok),
        ];
        meanings.into_iter().find_map(|(applies, meaning)| applies.then_some(meaning))
    }

    fn body_matches(&self, pattern: &ResponsePattern) -> bool {
        match pattern {
            ResponsePattern::Status(_) => false,
            ResponsePattern::Text(text) => has_text(&String::from_utf8_lossy(&self.body), text),
            ResponsePattern::Body(pattern) => self.meets(pattern),
        }
    }

    fn meets(&self, BodyPattern { status, pointer, contains, equals }: &BodyPattern) -> bool {
        if status.is_some_and(|status| status != self.status) {
            return false;
        }
        let Ok(field) = self.value(pointer.as_deref().unwrap_or_default()) else { return false };
        if contains.is_none() && equals.is_none() {
            return is_set(&field);
        }
        let text = match (pointer, &field) {
            (None, _) => String::from_utf8_lossy(&self.body).into_owned(),
            (Some(_), Json::String(text)) => text.clone(),
            (Some(_), other) => other.to_string(),
        };
        let has_wanted_text = contains.as_ref().is_none_or(|wanted| has_text(&text, wanted));
        has_wanted_text && equals.as_ref().is_none_or(|wanted| *wanted == field)
    }
}

fn has_text(text: &str, pattern: &str) -> bool {
    match pattern.strip_prefix('^') {
        Some(beginning) => text.trim_start().starts_with(beginning),
        None => text.contains(pattern),
    }
}

/// Many servers send an empty `error` field if there is no error.
fn is_set(field: &Json) -> bool {
    match field {
        Json::Null => false,
        Json::Bool(is_true) => *is_true,
        Json::Number(_) => true,
        Json::String(text) => !text.is_empty(),
        Json::Array(items) => !items.is_empty(),
        Json::Object(fields) => !fields.is_empty(),
    }
}
