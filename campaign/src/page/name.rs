//! The options of a combination, as people read them.

use std::collections::HashMap;

use maud::{Markup, html};
use rashomon_report::describe::clip;
use rashomon_report::palette::fault_color;

use crate::{Combination, LostWrites, OptionValue};

#[derive(Default)]
pub(super) struct Name<'a> {
    pub(super) system: &'a str,
    /// The settings of the system, and its planted bug.
    pub(super) settings: String,
    pub(super) has_bug: bool,
    /// The level in the option `consistency`.
    pub(super) consistency: Option<&'a str>,
    /// `None` if each run chooses one at random.
    pub(super) workload: Option<&'a str>,
    /// `None` for the default.
    pub(super) faults: Option<&'a str>,
    /// Other options, if they tell this combination from another one.
    pub(super) others: String,
}

impl<'a> Name<'a> {
    pub(super) fn of_all(combinations: impl Iterator<Item = &'a Combination> + Clone) -> Vec<Self> {
        let mut names: Vec<Self> = combinations.clone().map(Self::of).collect();
        let mut same: HashMap<_, usize> = HashMap::new();
        for name in &names {
            *same.entry((name.system, name.settings.clone(), name.workload, name.faults)).or_default() += 1;
        }
        let are_all_simulated = combinations.clone().all(Combination::is_simulated);
        for (name, combination) in names.iter_mut().zip(combinations) {
            if same.get(&(name.system, name.settings.clone(), name.workload, name.faults)) == Some(&1) {
                let is_worth_saying = combination.is_simulated() && !are_all_simulated;
                name.others = if is_worth_saying { SIMULATED.into() } else { String::new() };
            }
        }
        names
    }

    fn of(combination: &'a Combination) -> Self {
        let (mut settings, mut others) = (Vec::new(), Vec::new());
        let workload = combination.workload.as_deref();
        let mut name = Self { system: combination.system_name(), workload, ..Self::default() };
        for option in &combination.options {
            match (option.name.as_str(), &option.value) {
                ("set", OptionValue::Text(value)) => settings.push(value.clone()),
                ("bug", OptionValue::Text(value)) => {
                    name.has_bug = true;
                    settings.push(format!("bug {value}"));
                }
                ("consistency", OptionValue::Text(level)) => {
                    name.consistency = Some(level);
                    others.push(format!("consistency {level}"));
                }
                ("workload", _) => {}
                ("nemesis", OptionValue::Text(value)) => name.faults = Some(value),
                ("simulate", _) => others.push(SIMULATED.to_owned()),
                (option, OptionValue::Flag(_)) => others.push(option.to_owned()),
                (option, OptionValue::Text(value)) => others.push(format!("{option} {value}")),
            }
        }
        name.settings = settings.join(", ");
        name.others = others.join(", ");
        name
    }

    /// What was tested, and how.
    pub(super) fn title(&self) -> Markup {
        html! {
            strong { (clip(self.system, 100)) @if !self.settings.is_empty() { " " (clip(&self.settings, 300)) } } " "
            span.note {
                @if let Some(workload) = self.workload { (workload) " workload, " }
                @if !self.others.is_empty() { (clip(&self.others, 300)) ", " }
                "faults: " (faults(self.faults))
            }
        }
    }
}

const SIMULATED: &str = "simulated";

/// The kinds of faults, with the colors that they have on all pages.
pub(super) fn faults(faults: Option<&str>) -> Markup {
    let kinds = faults.unwrap_or("default").split(',');
    html! {
        @for (number, kind) in kinds.enumerate() {
            @if number > 0 { " " }
            span.fault {
                @if !["none", "default"].contains(&kind) { span.swatch style={ "background:var(--" (fault_color(kind)) ")" } {} }
                (clip(kind, 40))
            }
        }
    }
}

/// The consistency levels and properties that were checked. A line never breaks inside a name.
pub(super) fn checked(names: &[String]) -> Markup {
    html! { @for (number, name) in names.iter().enumerate() { @if number > 0 { ", " } span.checked { (clip(name, 40)) } } }
}

/// The share of lost writes: `84.1 %`.
pub(super) fn share(writes: LostWrites) -> String {
    match writes.percent() {
        percent if writes.lost > 0 && percent < 0.1 => "< 0.1 %".into(),
        percent => format!("{} %", format!("{percent:.1}").trim_end_matches(".0")),
    }
}
