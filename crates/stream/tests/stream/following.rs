//! Histories that are read while they are written.

use std::io::{self, Write};
use std::ops::ControlFlow;

use rashomon_stream::{Followed, Limits, Source, StreamCheck, Tail, follow};

#[test]
fn a_tail_has_what_was_written_just_before_the_end() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    let reader = file.reopen().unwrap();
    let mut polls = 0;
    let tail = Tail::new(reader, move || {
        polls += 1;
        write!(file, "{polls}").unwrap();
        polls == 3
    });
    assert_eq!(io::read_to_string(tail).unwrap(), "123");
}

#[test]
fn only_a_history_that_starts_midway_may_lack_invocations() {
    let lines = br#"{"index":7,"time":1,"process":0,"type":"ok","f":"read","key":"x","value":7}
{"type": "info", "time": 2, "process": 1, "f": "read", "key": "x", "error": "timeout"}
{"index":9,"time":3,"process":0,"type":"invoke","f":"read","key":"x"}
{"index":10,"time":4,"process":0,"type":"ok","f":"read","key":"x","value":7}
"#;
    for starts_midway in [false, true] {
        let mut source = Source::recorded("test".into(), &lines[..]);
        source.options.starts_midway = starts_midway;
        let mut check = StreamCheck::new(Vec::new(), Limits::default(), &std::env::temp_dir());
        let mut completed = 0;
        let followed = follow(source, &mut check, &mut |_, batch| {
            completed += batch.map_or(0, |batch| batch.completed.len());
            ControlFlow::Continue(())
        });
        assert_eq!(matches!(followed, Followed::End(_)), starts_midway);
        assert_eq!(completed, usize::from(starts_midway));
    }
}
