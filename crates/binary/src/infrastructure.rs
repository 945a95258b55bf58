//! Code that is not the subject of a test: runtimes, standard libraries, and common libraries for logs, metrics, encodings and
//! TLS. It is most of many programs, so holds would rarely hit the rest, and coverage would say little.
//!
//! The lists have spaces between their entries. A missing entry only makes the search slower.

/// Their machine code says nothing about the program that they run.
const RUNTIMES: &str = "beam bun deno dotnet guile java luajit lua node perl php pypy python ruby swipl tclsh";
/// File names, without `lib` and versions.
const LIBRARIES: &str = "asan atomic brotlicommon brotlidec bz c cap clrjit com_err coreclr crypt crypto curl dl expat ffi gcc_s \
    gcrypt gmp gnutls gpg gssapi_krb iconv icudata icui icuuc jemalloc k keyutils krb lber ld ldap lz lzma m nghttp nss_dns nss_files \
    numa pcre pthread resolv rt sasl snappy ssl stdc systemd tcmalloc tsan ubsan unwind uring util uuid xml z zstd";
/// Parts of paths. These folders have the native libraries of runtimes.
const FOLDERS: &str = "/lib-dynload/ /jvm/ /jre/ /jdk /openjdk /erlang/ /perl5/ /gconv/";
/// The first part of a path in Rust or C++.
const NAMESPACES: &str = "__gnu_cxx absl addr2line alloc axum boost bytes clap_builder core fmt gimli google h2 hashbrown http \
    httparse hyper hyper_util log miniz_oxide mio prost regex_automata regex_syntax ring rustc_demangle rustls serde serde_core \
    serde_json std tcmalloc tokio tonic tracing_core tracing_subscriber";
/// Of functions in C.
const PREFIXES: &str = "__ _IO_ _dl_ je_ mi_";
/// The libraries on the way from a bug to its signal.
const C_RUNTIME: &str = "c gcc_s jemalloc ld pthread stdc tcmalloc";
/// The names of their functions, for static programs.
const C_RUNTIME_PREFIXES: &str = "_IO_ __GI_ __assert __chk __clone __cxa __cxx __fortify __free __gthread __libc __malloc __mem __pthread \
    __restore __rust __stack_chk __str";
const C_RUNTIME_FUNCTIONS: &str = "_int_free _int_malloc _start abort cfree clone clone3 free gsignal malloc malloc_printerr \
    pthread_kill raise start_thread";
const GO_STANDARD: &str = "archive bufio bytes cmp compress container context crypto database debug embed encoding errors expvar \
    flag fmt go hash html image internal io iter log maps math mime net os path reflect regexp runtime slices sort strconv strings \
    sync syscall testing text time type unicode unique vendor weak";
/// The starts of import paths.
const GO_MODULES: &str = "github.com/armon/go-metrics github.com/beorn7/ github.com/gogo/ github.com/golang github.com/grpc-ecosystem/ \
    github.com/hashicorp/go-hclog github.com/hashicorp/go-metrics github.com/hashicorp/go-msgpack github.com/json-iterator/ \
    github.com/klauspost/ github.com/modern-go/ github.com/prometheus/client_ github.com/prometheus/common \
    github.com/prometheus/procfs github.com/sirupsen/ github.com/spf13/ go.opentelemetry.io/ go.uber.org/ go.yaml.in/ golang.org/x/ \
    google.golang.org/ gopkg.in/yaml sigs.k8s.io/yaml";

/// Whether the file is an interpreter or a virtual machine, such as `python3.11` or `libruby.so`.
#[must_use]
pub fn is_language_runtime(path: &str) -> bool {
    let name = file_name(path);
    let name = name.strip_prefix("lib").unwrap_or(name);
    // `node-agent` is no runtime, but `php-fpm` and `ruby-3.1` are.
    let suffix = name[stem(name).len()..].strip_prefix('-').unwrap_or_default();
    lists(RUNTIMES, stem(name)) && matches!(stem(suffix), "" | "fpm" | "cgi")
}

/// Whether the file is the Python interpreter, as a program or a library.
#[must_use]
pub fn is_python(path: &str) -> bool {
    is_language_runtime(path) && matches!(stem(file_name(path)), "python" | "libpython")
}

/// Whether a file gets neither holds nor coverage.
#[must_use]
pub fn is_infrastructure_file(path: &str) -> bool {
    let name = file_name(path);
    let is_listed = name.contains(".so") && lists(LIBRARIES, stem(name.strip_prefix("lib").unwrap_or(name)));
    is_listed || is_language_runtime(path) || FOLDERS.split_whitespace().any(|folder| path.contains(folder))
}

/// Whether the file with this name is the standard library of C or C++, or an allocator.
#[must_use]
pub fn is_c_runtime_file(name: &str) -> bool {
    name.contains(".so") && lists(C_RUNTIME, stem(name.strip_prefix("lib").unwrap_or(name)))
}

/// Whether a function on the stack of a crash says something about the bug.
pub(crate) fn is_own_function(name: &str) -> bool {
    // Some programs, such as WiredTiger, begin their own names with underscores.
    let is_reserved = C_RUNTIME_PREFIXES.split_whitespace().any(|prefix| name.starts_with(prefix));
    let is_in_library_namespace = name.contains("::") && is_infrastructure_function(name);
    !is_reserved && !is_in_library_namespace && !lists(C_RUNTIME_FUNCTIONS, name)
}

/// For C, C++ and Rust.
pub(crate) fn is_infrastructure_function(name: &str) -> bool {
    match name.trim_start_matches(['<', '&']).split_once("::") {
        Some((namespace, _)) => lists(NAMESPACES, namespace),
        None => PREFIXES.split_whitespace().any(|prefix| name.starts_with(prefix)),
    }
}

pub(crate) fn is_go_infrastructure(name: &str) -> bool {
    let path = name.split(['[', '(', ':', ' ']).next().unwrap_or(name);
    // Only assembly of the runtime has no package. In `go.etcd.io/raft.Step`, the first dot does not end a package.
    let Some((root, _)) = path.split_once('/').or(path.split_once('.')) else { return true };
    lists(GO_STANDARD, root)
        || name.starts_with("type.")
        || GO_MODULES.split_whitespace().any(|module| name.starts_with(module))
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// The name up to its version or its extension.
fn stem(name: &str) -> &str {
    name.split(|char: char| !char.is_ascii_alphabetic() && char != '_').next().unwrap_or(name)
}

fn lists(list: &str, name: &str) -> bool {
    list.split_whitespace().any(|entry| entry == name)
}
