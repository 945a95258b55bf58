//! Builds the request for a call from the templates of the description.

use std::net::SocketAddr;

use minijinja::Value;
use rashomon_history::Call;
use rashomon_template::fill;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Method, Url};
use serde_json::Value as Json;

use super::values;
use crate::description::http::{HttpApi, Request};

/// A request that is ready to be sent, also a second time to another node.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct PreparedRequest {
    pub(super) method: Method,
    pub(super) url: Url,
    pub(super) headers: HeaderMap,
    pub(super) body: Option<String>,
}

impl PreparedRequest {
    /// The request for a call to this node, which has these values. The error says what is wrong with a template.
    pub(super) fn new(
        api: &HttpApi,
        request: &Request,
        call: &Call,
        node: SocketAddr,
        values: &Value,
    ) -> Result<Self, String> {
        let (values, value) = values::of_call(values, call);
        let line = fill(&request.request, &values)?;
        let (method, path) = line.split_once(' ').ok_or("it has no path")?;
        let method: Method = method.parse().map_err(|_| format!("{method:?} is not a method"))?;
        let url = Url::parse(&format!("http://{node}{}", path.trim())).map_err(|error| error.to_string())?;
        let body = match &request.body {
            Some(template) => Some(fill(template, &values)?),
            None if value == Json::Null || method == Method::GET => None,
            None => Some(value.to_string()),
        };
        let mut headers = HeaderMap::new();
        if body.is_some() {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        }
        for (name, template) in api.headers.iter().chain(&request.headers) {
            let wrong = |_| format!("the header {name:?} is not possible");
            let value = HeaderValue::try_from(fill(template, &values)?).map_err(|_| wrong(()))?;
            headers.insert(HeaderName::try_from(name.as_str()).map_err(|_| wrong(()))?, value);
        }
        Ok(Self { method, url, headers, body })
    }
}
