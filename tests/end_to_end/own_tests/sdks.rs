//! The SDKs of Antithesis, unchanged from their registries.

use super::Project;
use crate::rashomon::has;

/// The program in `files` has the assertion "in range", which holds for the index 1 and fails for 2.
fn expect_failure(files: &[(&str, &str)], build: &str, server: &str, location: &str) {
    let fields = format!("build = '{build}'\ntest = [{{ command = ['true'] }}]");
    let Some(project) = Project::new(server, &fields) else { return };
    for (name, text) in files {
        project.write(name, text);
    }
    let run = project.test("--simulate --nemesis none --time-limit 5s");
    run.output.expect_printed(1, &["always: in range", "{\"index\":2}", location, "two runs had this hash"]);
    assert_eq!(run.verdict()["failures"].as_array().unwrap().len(), 1);
}

#[test]
fn go() {
    let program = r#"package main
        import "github.com/antithesishq/antithesis-sdk-go/assert"
        func main() { for i := 1; i < 3; i++ { assert.Always(i < 2, "in range", map[string]any{"index": i}) } }"#;
    let module = "module app\ngo 1.20\nrequire github.com/antithesishq/antithesis-sdk-go v0.9.0";
    if has(&["go"]) {
        let files = [("main.go", program), ("go.mod", module)];
        expect_failure(&files, "CGO_ENABLED=0 go build -mod=mod -trimpath", "${0%/*}/app", "main.go:3");
    }
}

#[test]
fn rust() {
    let program = r#"fn main() {
        for i in 1..3 { antithesis_sdk::assert_always!(i < 2, "in range", &serde_json::json!({ "index": i })); }
    }"#;
    let manifest =
        "package = { name = 'app', edition = '2021' }\ndependencies = { antithesis_sdk = '=0.4.0', serde_json = '1' }";
    let files = [("src/main.rs", program), ("Cargo.toml", manifest)];
    expect_failure(&files, "cargo build --quiet --target-dir target", "${0%/*}/target/debug/app", "main.rs:2");
}

#[test]
fn python() {
    let program = "from antithesis.assertions import always\nfor i in 1, 2: always(i < 2, 'in range', {'index': i})";
    if has(&["python3"]) {
        let build = "python3 -m pip install --quiet --target . antithesis==0.4.0";
        expect_failure(&[("app.py", program)], build, "python3 ${0%/*}/app.py", "app.py:2");
    }
}

#[test]
fn java() {
    let program = r#"class App { public static void main(String[] arguments) {
        var json = com.fasterxml.jackson.databind.node.JsonNodeFactory.instance;
        for (int i = 1; i < 3; i++) com.antithesis.sdk.Assert.always(i < 2, "in range", json.objectNode().put("index", i));
    } }"#;
    let pom = "<project><modelVersion>4.0.0</modelVersion><groupId>app</groupId><artifactId>app</artifactId><version>1</version>\
        <dependencies><dependency><groupId>com.antithesis</groupId><artifactId>sdk</artifactId><version>1.4.4</version></dependency>\
        </dependencies></project>";
    if has(&["javac", "mvn"]) {
        let build = r#"mvn -q dependency:copy-dependencies -DoutputDirectory=jars && javac -cp "jars/*" App.java"#;
        // It only knows the location if its vendor has instrumented the program.
        expect_failure(
            &[("App.java", program), ("pom.xml", pom)],
            build,
            "cd ${0%/*}; java -cp '.:jars/*' App",
            "on n1",
        );
    }
}
