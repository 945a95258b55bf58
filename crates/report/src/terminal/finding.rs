//! One finding on one screen.

use rashomon_verdict::describe::{clip, counted, ellipsis, sentence};
use rashomon_verdict::{Remark, printable, printable_lines};

use super::wrap::wrap;
use super::{MAX_ORIGIN_CHARS, Style, Summary, TerminalOptions};
use crate::{Explanation, Step, StepKind};

const MAX_HEADLINE_CHARS: usize = 300;
const MAX_ROW_CHARS: usize = 400;
/// Before wrapping.
const MAX_PROOF_LINES: usize = 6;
const MAX_PROOF_LINE_CHARS: usize = 400;
const MAX_REMARK_LINES: usize = 8;
const MAX_STEP_LINES: usize = 2;
/// The report has all of them.
const MAX_NOTES: usize = 3;
const MAX_NOTE_CHARS: usize = 300;

/// The contents of the screen. Each row is a label and a text.
pub struct FindingScreen<'a> {
    /// The id of the finding.
    pub id: &'a str,
    /// Of its shrunk run, if there is one.
    pub explanation: &'a Explanation,
    /// What the failure needs, and how often it was found.
    pub facts: &'a [(&'a str, String)],
    /// Commands and paths, which are never wrapped.
    pub commands: &'a [(&'a str, String)],
}

/// About 25 lines. Ends with a line break.
#[must_use]
pub fn terminal_finding(screen: &FindingScreen<'_>, options: &TerminalOptions<'_>) -> String {
    let Explanation { headline, proof, steps, remarks } = screen.explanation;
    let mut summary = Summary::new(options);
    summary.banner(Style::Red, &format!("FINDING {}", screen.id), &clip(&printable(headline), MAX_HEADLINE_CHARS));
    if !proof.is_empty() {
        summary.short_paragraph(&sentence(proof), MAX_PROOF_LINES);
        summary.line("");
    }
    summary.steps(steps);
    let (evidence, advice): (Vec<_>, Vec<_>) = remarks.iter().partition(|remark| remark.has_call_stacks());
    evidence.into_iter().for_each(|remark| summary.short_remark(remark));
    for (label, text) in screen.facts {
        summary.labelled(label, &clip(&printable(text), MAX_ROW_CHARS));
    }
    for Remark { title, text, .. } in advice.into_iter().take(MAX_NOTES) {
        summary
            .labelled("note", &ellipsis(&printable(&format!("{title}: {}", text.replace('\n', " "))), MAX_NOTE_CHARS));
    }
    for (label, text) in screen.commands {
        summary.copyable(label, &printable(text));
    }
    summary.text
}

impl Summary {
    /// A long text keeps its first and its last lines: Go prints the cause of a crash first, and Python last.
    fn short_paragraph(&mut self, text: &str, max_lines: usize) {
        let text = printable_lines(text);
        // Python underlines the failed call.
        let with_words = text.lines().filter(|line| line.contains(char::is_alphanumeric));
        let mut lines = Vec::from_iter(with_words.map(|line| ellipsis(line, MAX_PROOF_LINE_CHARS).into_owned()));
        if lines.len() > max_lines + 1 {
            let omitted = max_lines / 2..lines.len() - max_lines / 2;
            let note = format!("({} in the report)", counted(omitted.len(), "more line"));
            lines.splice(omitted, [note]);
        }
        self.paragraph(&lines.join("\n"), "  ");
    }

    fn short_remark(&mut self, remark: &Remark) {
        self.line(&format!("  {}", self.styled(Style::Bold, &printable(&remark.title))));
        self.short_paragraph(&remark.text, MAX_REMARK_LINES);
        self.line("");
    }

    fn steps(&mut self, steps: &[Step]) {
        let Some(width) = steps.iter().map(|step| step.origin.chars().count()).max() else { return };
        for step in steps {
            self.step(step, width.min(MAX_ORIGIN_CHARS));
        }
        self.line("");
    }

    fn step(&mut self, step: &Step, origin_chars: usize) {
        let (mark, style) = match step.kind {
            StepKind::Proof => ('>', Some(Style::Bold)),
            StepKind::Unusual => ('!', Some(Style::Yellow)),
            StepKind::Context => (' ', None),
        };
        let origin = printable(&step.origin);
        let origin = ellipsis(&origin, origin_chars);
        let mut start = format!("{mark} {:>6.3} s  {origin:<origin_chars$}  ", step.time_ns.as_secs_f64());
        let indent = " ".repeat(start.chars().count());
        let columns = self.columns - indent.len();
        // Wrapping leaves about a word of each line unused.
        let max_chars = MAX_STEP_LINES * (columns - 10);
        for line in wrap(&ellipsis(&printable(&step.text), max_chars), columns) {
            let line = format!("{start}{line}");
            self.line(&style.map_or_else(|| line.clone(), |style| self.styled(style, &line)));
            start.clone_from(&indent);
        }
    }
}
