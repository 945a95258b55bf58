//! Buckets of S3 and compatible servers.

use std::env;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use async_trait::async_trait;
use http_body_util::BodyExt;
use object_store::aws::AmazonS3Builder;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use object_store::prefix::PrefixStore;
use object_store::{ClientOptions, ObjectStore};
use tokio_rustls::rustls::crypto::ring;

/// Variables that say which credentials to use.
const CREDENTIALS: [&str; 4] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
];

/// Opens `BUCKET/FOLDER` with the settings in the variables `AWS_*`.
pub(super) fn open(path: &str) -> Result<Arc<dyn ObjectStore>> {
    let (bucket, folder) = path.split_once('/').unwrap_or((path, ""));
    if CREDENTIALS.iter().all(|name| env::var_os(name).is_none()) {
        errln!("AWS_ACCESS_KEY_ID is not set: asking this machine's metadata service for credentials");
    }
    let builder = AmazonS3Builder::from_env().with_bucket_name(bucket).with_http_connector(Connector);
    let bucket = builder.build().context("reading the settings in AWS_*")?;
    Ok(Arc::new(PrefixStore::new(bucket, folder)))
}

/// Uses the HTTP client crate of the harness, with the certificates and the proxy of this machine.
#[derive(Debug)]
struct Connector;

#[derive(Debug)]
struct Client(reqwest::Client);

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        #[allow(deprecated, reason = "as in the clients of servers under test")]
        // It fails if there is a provider already.
        let _ = ring::default_provider().install_default();
        let client = reqwest::Client::builder()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(Duration::from_secs(5))
            .read_timeout(Duration::from_secs(60))
            .build();
        match client {
            Ok(client) => Ok(HttpClient::new(Client(client))),
            Err(error) => Err(object_store::Error::Generic { store: "S3", source: error.into() }),
        }
    }
}

#[async_trait]
impl HttpService for Client {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (parts, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let request = self.0.request(parts.method, parts.uri.to_string()).headers(parts.headers).body(body);
        let response: hyper::Response<reqwest::Body> = request.send().await.map_err(failed)?.into();
        let (parts, body) = response.into_parts();
        let body = body.collect().await.map_err(failed)?.to_bytes();
        Ok(HttpResponse::from_parts(parts, body.into()))
    }
}

/// The kind decides whether a request is repeated. All requests of a store can be repeated.
fn failed(error: reqwest::Error) -> HttpError {
    let kind = if error.is_connect() {
        HttpErrorKind::Connect
    } else if error.is_timeout() {
        HttpErrorKind::Timeout
    } else {
        HttpErrorKind::Interrupted
    };
    HttpError::new(kind, error.without_url())
}
