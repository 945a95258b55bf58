//! Maps of programs that the compilers of this machine have built.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::process::Command;

use rashomon_testing::not_run;
use tempfile::TempDir;

use crate::infrastructure::is_go_infrastructure;
use crate::{
    CodeCache, CodeMap, Coverage, IndexSet, LockSide, Site, UnreadableCode, is_infrastructure_file, redirect_to_file,
};

const C: &str = r#"
#include <pthread.h>
#include <stdio.h>
pthread_mutex_t mutex;
_Atomic int counter;
__attribute__((noinline)) void take_mutex(void) { pthread_mutex_lock(&mutex); puts("taken"); }
__attribute__((noinline)) void print_with_mutex(void) { take_mutex(); puts("in"); pthread_mutex_unlock(&mutex); puts("out"); }
__attribute__((noinline)) void count_up(void) { counter++; }
__attribute__((noinline)) void compactTable(int kind) {
    switch (kind) {
    case 0: puts("a"); case 1: puts("b"); case 2: puts("c"); case 3: puts("d");
    case 4: puts("e"); case 5: puts("f"); case 6: puts("g"); case 7: puts("h");
    }
}
__attribute__((noinline)) void compact_mutex(void) { puts("i"); }
// Its table follows its code, and looks like a jump and two returns.
#ifdef __x86_64__
__asm__(".text; .type with_data,@function; with_data: .cfi_startproc; lea 1f(%rip),%rax; jmp *%rdi;"
        "1: .byte 0x74, 1, 0xc3, 0xc3; .cfi_endproc");
#else
__asm__(".text; .type with_data,@function; with_data: .cfi_startproc; ldr x1, 1f; br x0; 1: b 1b; ret; .cfi_endproc");
#endif
int main(int count, char **words) { take_mutex(); count_up(); compactTable(count); }
"#;

#[cfg(target_arch = "x86_64")]
const FLAGS: [&str; 3] = ["-O2", "-O0 -fno-plt", "-O2 -fcf-protection -Wl,-z,ibtplt"];
#[cfg(target_arch = "aarch64")]
const FLAGS: [&str; 3] = ["-O2", "-O0 -march=armv8.1-a", "-O2 -mbranch-protection=standard -Wl,-z,force-bti"];

const GO: &str = r#"package main
import "sync"
var mutex sync.RWMutex
//go:noinline
func takeMutex() { mutex.Lock() }
func main() { takeMutex() }
"#;

/// The folder has the file `program`.
fn build(command: &str) -> Option<TempDir> {
    const COMMAND_NOT_FOUND: i32 = 127;
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("main.c"), C).unwrap();
    fs::write(folder.path().join("main.go"), GO).unwrap();
    let output = Command::new("sh").args(["-c", command]).current_dir(&folder).output().unwrap();
    if output.status.code() == Some(COMMAND_NOT_FOUND) {
        not_run("a compiler for C or Go is missing");
        return None;
    }
    assert!(output.status.success(), "{output:?}");
    Some(folder)
}

fn program(folder: &TempDir) -> File {
    File::open(folder.path().join("program")).unwrap()
}

fn names<'m>(map: &'m CodeMap, sites: &[Site]) -> Vec<&'m str> {
    sites.iter().filter_map(|site| map.function_name(*site)).collect()
}

#[test]
fn sites_are_instructions_for_objdump_and_never_data() {
    for flags in FLAGS {
        let command = format!("cc -pie -fPIE -pthread {flags} main.c -o program && objdump -dw program > listing");
        let Some(folder) = build(&command) else { return };
        let map = CodeMap::read(&program(&folder)).unwrap();
        let listing = fs::read_to_string(folder.path().join("listing")).unwrap();
        for Site { offset, first_bytes } in map.blocks.iter().chain(&map.locks) {
            let digits = first_bytes.iter().fold(String::new(), |digits, byte| format!("{byte:02x}{digits}"));
            assert!(listing.contains(&format!(" {offset:x}:\t{digits} ")), "{flags}: {offset:x}");
        }
        assert_eq!(names(&map, &map.blocks).iter().filter(|name| **name == "with_data").count(), 1);
        // Those that `main` calls are short enough for wrappers, so their calls count, too.
        let expected = ["count_up", "main", "print_with_mutex", "take_mutex"];
        assert_eq!(BTreeSet::from_iter(names(&map, &map.locks)), expected.into(), "{flags}");
    }
}

#[test]
fn the_sides_of_a_lock_are_known_through_stubs_and_wrappers() {
    use LockSide::{Inside, Outside, Unknown};
    for flags in FLAGS {
        let Some(folder) = build(&format!("cc -pie -fPIE -pthread {flags} main.c -o program")) else { return };
        let map = CodeMap::read(&program(&folder)).unwrap();
        let sides_in = |name: &str| {
            let sites = map.locks.iter().filter(|site| map.function_name(**site) == Some(name));
            Vec::from_iter(sites.map(|site| map.side_of(*site)))
        };
        assert_eq!(sides_in("print_with_mutex"), [Outside, Inside, Inside, Outside], "{flags}");
        assert_eq!(sides_in("count_up"), [Unknown, Unknown], "{flags}");
    }
}

#[test]
fn a_stripped_program_only_loses_its_names() {
    // Only its name shows that a function for an atomic operation belongs to the compiler.
    let inlines_atomics = if cfg!(target_arch = "aarch64") { "-march=armv8.1-a" } else { "" };
    let [Some(full), Some(stripped)] =
        ["", "-s"].map(|flag| build(&format!("cc -O2 -pthread {inlines_atomics} {flag} main.c -o program")))
    else {
        return;
    };
    let [full, stripped] = [full, stripped].map(|folder| CodeMap::read(&program(&folder)).unwrap());
    assert_eq!(stripped.locks, full.locks);
    assert!(full.blocks.iter().all(|block| stripped.blocks.contains(block)));
}

#[test]
fn a_stripped_go_program_has_its_own_functions_without_the_runtime() {
    let Some(folder) = build("go build -ldflags='-s -w' -o program main.go") else { return };
    let map = CodeMap::read(&program(&folder)).unwrap();
    assert_eq!(names(&map, &map.functions), ["main.takeMutex", "main.main"]);
    assert_eq!(BTreeSet::from_iter(names(&map, &map.locks)), ["main.main", "main.takeMutex"].into());
}

#[test]
fn a_damaged_program_has_a_map_or_an_error_but_causes_no_panic() {
    let Some(folder) = build("cc -O2 -pthread main.c -o program") else { return };
    let path = folder.path().join("program");
    let original = fs::read(&path).unwrap();
    for position in (0..original.len() - 8).step_by(8) {
        let mut damaged = original.clone();
        damaged[position..position + 8].fill(0xff);
        fs::write(&path, damaged).unwrap();
        let _ = CodeMap::read(&program(&folder));
    }
    fs::write(&path, &original[..original.len() / 2]).unwrap();
    assert_eq!(CodeMap::read(&program(&folder)), Err(UnreadableCode::NoCode));
}

#[test]
fn a_damaged_map_in_the_cache_is_made_again() {
    let Some(folder) = build("cc -O1 -pthread main.c -o program && mkdir cache") else { return };
    let cache = CodeCache(Some(folder.path().join("cache")));
    let (id, map) = cache.read(&program(&folder)).unwrap();
    let blocks = IndexSet((0..map.blocks.len() as u32).filter(|index| index % 3 > 0).collect());
    assert_eq!(String::from(blocks.clone()).try_into(), Ok(blocks));

    let saved = fs::read_dir(folder.path().join("cache")).unwrap().next().unwrap().unwrap().path();
    let mut bytes = fs::read(&saved).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(saved, bytes).unwrap();
    assert_eq!(cache.read(&program(&folder)), Ok((id, map)));
}

#[test]
fn runtimes_and_standard_libraries_are_left_out() {
    for path in
        ["/lib/libc.so.6", "/lib/libstdc++.so.6", "/lib/ld-linux-x86-64.so.2", "/bin/python3.11", "/bin/php-fpm8"]
    {
        assert!(is_infrastructure_file(path), "{path}");
    }
    for path in ["/lib/libsqlite3.so.0", "/bin/node-agent", "/bin/c", "/site-packages/apsw/__init__.cpython-311.so"] {
        assert!(!is_infrastructure_file(path), "{path}");
    }
    assert!(["net/http.Serve", "gogo", "type:.eq.a/b.C", "slices.Sort[a/b.C]"].into_iter().all(is_go_infrastructure));
    assert!(!["go.etcd.io/bbolt.Open", "main.main", "kv/store.Put"].into_iter().any(is_go_infrastructure));
}

#[test]
fn log_lines_that_only_differ_in_numbers_and_ids_are_one_kind() {
    let mut coverage = Coverage::default();
    coverage
        .add_log(b"10:01 n1 is leader of term 7 (8f3a)\n10:02 n2 is leader of term 8 (beef)\n10:03 snapshot saved\n");
    assert_eq!(coverage.log_kinds.0.len(), 2);
}

#[test]
fn a_redirected_function_appends_lines_to_a_file() {
    const BUILD: &str = r#"echo 'void report() {}' | cc -shared -xc -o library.so - &&
        echo 'void report(char *, long); int main() { report("one!", 3); report("two", 3); }' |
        cc -o program -xc - -xnone ./library.so"#;
    let Some(folder) = build(BUILD) else { return };
    let library = folder.path().join("library.so");
    fs::write(&library, redirect_to_file(&fs::read(&library).unwrap(), "report", "lines").unwrap()).unwrap();
    assert!(Command::new(folder.path().join("program")).current_dir(&folder).status().unwrap().success());
    assert_eq!(fs::read_to_string(folder.path().join("lines")).unwrap(), "one\ntwo\n");
}
