//! Assertions of client programs that have failed.

use rashomon_crash::normalize;
use rashomon_history::{ErrorCode, Operation, shortened};
use rashomon_verdict::Signature;

use crate::CheckResult;

const NAME: &str = "assertion";
const METHOD: &str = "reported by the client program";
const MAX_SIGNATURES: usize = 10;
const MAX_CALL_CHARS: usize = 200;

impl CheckResult {
    /// The name of the operation, if the signature is that of a failed assertion in a client program.
    #[must_use]
    pub fn operation_of_assertion(signature: &Signature) -> Option<&str> {
        signature.as_str().strip_prefix(&format!("{NAME} in "))?.split(':').next()
    }

    /// One anomaly for each assertion that has failed, with the first operation in which it did. `None` if there is none.
    #[must_use]
    pub fn of_failed_assertions(operations: &[Operation]) -> Option<Self> {
        let code = ErrorCode::FailedAssertion;
        let mut signatures = Vec::new();
        let mut findings = Vec::new();
        let mut witnesses = Vec::new();
        for operation in operations.iter().filter(|operation| operation.outcome.error_code() == Some(code)) {
            let reason = operation.outcome.reason().unwrap_or_default();
            let message = reason.trim_start_matches(code.as_str()).trim_start_matches([':', ' ']);
            let signature = Signature::new(format!("{NAME} in {}: {}", operation.call.f(), normalize(message)));
            if signatures.contains(&signature) {
                continue;
            }
            let call = shortened(&operation.call, MAX_CALL_CHARS);
            let explanation = format!(
                "It failed first in `{call}`. An assertion must also hold during faults: report errors of the server as `info` or `fail`."
            );
            signatures.push(signature);
            findings.push((format!("an assertion of the client failed: {message}"), explanation));
            witnesses.push(operation);
            if signatures.len() == MAX_SIGNATURES {
                break;
            }
        }
        let mut result = Self::of_findings(NAME, METHOD, "failed assertion", findings)?;
        for (anomaly, operation) in result.anomalies.iter_mut().zip(witnesses) {
            anomaly.operations = vec![operation.into()];
            anomaly.at_ns = operation.completed;
        }
        Some(result.with_signatures(signatures))
    }
}
