//! Servers of the user that require a login, or TLS.

use std::process::Command;

use crate::process::{Background, free_port, wait_for_port};
use crate::rashomon::{Finish, Run, can_install, rashomon};
use crate::real_systems::unpacked;

/// A CA, and a certificate for this machine.
const CERTIFICATES: &str = "
    new='-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes'
    openssl req -x509 $new -keyout ca.key -out ca.pem -subj /CN=ca
    openssl req $new -keyout key.pem -out request.pem -subj /CN=server
    echo subjectAltName=DNS:localhost > names
    openssl x509 -req -in request.pem -CA ca.pem -CAkey ca.key -CAcreateserial -extfile names -out cert.pem
    cat key.pem cert.pem > both.pem";

const REDIS: &str = "exec $ROOT/bin/redis-server --save '' --requirepass secret";
const REDIS_TLS: &str = "--port 0 --tls-port $PORT --tls-cert-file cert.pem --tls-key-file key.pem \
    --tls-ca-cert-file ca.pem --tls-auth-clients no";

const ETCD: &str = "exec $ROOT/bin/etcd --bcrypt-cost 4 --data-dir data --cert-file cert.pem --key-file key.pem \
    --listen-client-urls https://127.0.0.1:$PORT --advertise-client-urls https://127.0.0.1:$PORT \
    --listen-peer-urls http://127.0.0.1:0";
const ETCD_LOGIN: &str = "
    post() { curl -sSf --retry 9 --cacert ca.pem https://localhost:$PORT/v3/auth/$1 -d \"$2\"; }
    post user/add '{\"name\":\"root\",\"password\":\"secret\"}'
    post user/grant '{\"user\":\"root\",\"role\":\"root\"}'
    post enable '{}'";

const ZOOKEEPER: &str = "
    printf \"dataDir=data\nadmin.enableServer=false\n4lw.commands.whitelist=srvr\n$CLIENT_PORT=$PORT\n\" > zoo.cfg
    exec java -cp \"$ROOT/jars/*\" -Dzookeeper.ssl.keyStore.location=both.pem \
    -Dzookeeper.ssl.trustStore.location=ca.pem -Dzookeeper.ssl.clientAuth=none \
    -Dzookeeper.serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory \
    org.apache.zookeeper.server.ZooKeeperServerMain zoo.cfg";
/// ZooKeeper opens its port before it serves requests.
const ZOOKEEPER_LOGIN: &str = "
    for try in $(seq 20); do
    printf 'addauth digest default:secret\nsetAcl / auth:default:secret:cdrwa\nquit\n' |
    java -cp \"$ROOT/jars/*\" org.apache.zookeeper.ZooKeeperMain -server 127.0.0.1:$PORT && exit
    done; exit 1";

/// A server of the user's own, which ends with the test.
struct Server {
    system: &'static str,
    process: Option<Background>,
    port: u16,
    root: String,
    folder: tempfile::TempDir,
}

impl Server {
    /// `None` if it is not installed.
    fn start(system: &'static str, script: &str) -> Option<Self> {
        if !can_install(system) {
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let root = unpacked(system);
        let mut server = Self { system, process: None, port: free_port(), root, folder };
        server.shell(CERTIFICATES).finish().expect_code(0);
        server.process = Some(Background::start(&mut server.shell(script)));
        wait_for_port(server.port);
        Some(server)
    }

    fn shell(&self, script: &str) -> Command {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(&self.folder);
        shell.env("ROOT", &self.root).env("PORT", self.port.to_string());
        shell
    }

    fn file(&self, name: &str) -> String {
        self.folder.path().join(name).to_str().unwrap().to_owned()
    }

    /// A short run with this password and these options.
    fn test(&self, password: &str, options: &[&str]) -> Run {
        let mut command = rashomon(&["test", self.system, "--nemesis", "none", "--time-limit", "5s", "--rate", "50"]);
        command.args(["--operation-deadline", "5s", "--hosts", &format!("localhost:{}", self.port)]);
        command.env("RASHOMON_PASSWORD", password);
        Run::by(command, options)
    }
}

#[test]
fn redis_with_a_password_and_tls_is_tested_and_problems_are_reported_at_once() {
    let Some(plain) = Server::start("redis", &format!("{REDIS} --port $PORT")) else { return };
    let user = ["--user", "default"];
    let run = plain.test("secret", &user);
    run.expect_verdict("valid", 0);
    let plan = run.read("plan.json");
    assert!(plan.contains("\"user\"") && !plan.contains("secret"), "{plan}");
    plain.test("wrong", &user).output.expect_error(255, &["n1 (localhost:", "rejected the login", "WRONGPASS"]);
    plain.test("", &[]).output.expect_error(255, &["requires a login", "--user"]);
    plain.test("secret", &["--tls-ca", &plain.file("ca.pem")]).output.expect_error(255, &["no TLS connection"]);

    let Some(tls) = Server::start("redis", &format!("{REDIS} {REDIS_TLS}")) else { return };
    tls.test("secret", &[&user[..], &["--tls-ca", &tls.file("ca.pem")]].concat()).expect_verdict("valid", 0);
    let other = tls.test("secret", &[&user[..], &["--tls-ca", &plain.file("ca.pem")]].concat());
    other.output.expect_error(255, &["certificate was rejected", "--tls-ca"]);
    tls.test("secret", &user).output.expect_error(255, &["requires TLS", "--tls-ca"]);
}

#[test]
fn etcd_with_users_and_tls_is_tested() {
    let Some(etcd) = Server::start("etcd", ETCD) else { return };
    etcd.shell(ETCD_LOGIN).finish().expect_code(0);
    let ca = etcd.file("ca.pem");
    let user = ["--user", "root"];
    let tls = ["--tls-ca", ca.as_str()];
    // With users, etcd 3.3 needs 300 ms for a request: on a busy machine too few succeed for a verdict.
    let run = etcd.test("secret", &[user, tls].concat());
    let succeeded = run.verdict()["statistics"]["operations"]["ok"].as_u64();
    assert!(succeeded >= Some(10), "{}", run.output.stdout);
    etcd.test("wrong", &[user, tls].concat()).output.expect_error(255, &["rejected the login", "RASHOMON_PASSWORD"]);
    etcd.test("", &tls).output.expect_error(255, &["requires a login", "--user"]);
    etcd.test("secret", &user).output.expect_error(255, &["requires TLS", "--tls-ca"]);
}

#[test]
fn zookeeper_with_a_digest_or_tls_is_tested() {
    let Some(plain) = Server::start("zookeeper", &format!("CLIENT_PORT=clientPort{ZOOKEEPER}")) else { return };
    plain.shell(ZOOKEEPER_LOGIN).finish().expect_code(0);
    let user = ["--user", "default"];
    plain.test("secret", &user).expect_verdict("valid", 0);
    plain.test("wrong", &user).output.expect_error(255, &["rejected the login", "NoAuth"]);
    plain.test("", &[]).output.expect_error(255, &["requires a login", "--user"]);

    let Some(tls) = Server::start("zookeeper", &format!("CLIENT_PORT=secureClientPort{ZOOKEEPER}")) else { return };
    tls.test("secret", &["--tls-ca", &tls.file("ca.pem")]).expect_verdict("valid", 0);
    tls.test("secret", &[]).output.expect_error(255, &["requires TLS", "--tls-ca"]);
}
