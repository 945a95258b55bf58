//! Checks pages with axe-core from the npm registry.

use std::process::Command;

use rashomon_testing::or_not_run;
use serde_json::json;

use super::Browser;
use crate::once::once;

impl Browser {
    /// Fails if axe-core finds a problem in the light or the dark color scheme, with everything unfolded.
    pub(crate) fn expect_accessible_page(&mut self) {
        let Some(axe) = or_not_run(once("axe-core", download)) else { return };
        self.evaluate("document.querySelectorAll('details').forEach((part) => { part.open = true; })");
        self.evaluate(&format!("{axe}; 0"));
        for is_dark in [false, true] {
            self.set_dark(is_dark);
            let problems = self.evaluate(
                "axe.run().then(({ violations }) => violations.map(({ id, nodes }) => id + ': ' + nodes[0].html))",
            );
            assert_eq!(problems, json!([]), "dark: {is_dark}");
        }
    }
}

fn download() -> Result<String, String> {
    let folder = tempfile::tempdir().expect("room on the disk");
    let command = "npm pack --silent axe-core@4.14.1 && tar -xzf axe-core-*.tgz package/axe.min.js";
    let output = Command::new("sh").args(["-c", command]).current_dir(folder.path()).output().expect("sh starts");
    let axe = std::fs::read_to_string(folder.path().join("package/axe.min.js"));
    axe.map_err(|_| format!("axe-core can't be downloaded with npm: {}", String::from_utf8_lossy(&output.stderr)))
}
