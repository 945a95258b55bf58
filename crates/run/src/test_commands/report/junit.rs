//! Reads JUnit XML. Its dialects only agree on a few elements, so all others are ignored.

use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, Result, XmlVersion};

use super::{TestFailure, TestReport, UniqueNames, is_other_exception};

impl TestReport {
    pub(super) fn add_junit(&mut self, xml: &str) -> Result<()> {
        let mut reader = Reader::from_str(xml);
        reader.config_mut().expand_empty_elements = true;
        let mut names = UniqueNames::default();
        // The name of the current test, until its result is known.
        let mut open_test = None;
        loop {
            match reader.read_event()? {
                Event::Start(element) => match element.name().as_ref() {
                    b"testcase" if is_disabled(&element)? => self.add_skip(&names.next(&full_name(&element)?)),
                    b"testcase" => open_test = Some(names.next(&full_name(&element)?)),
                    b"property" => self.may_be_cached |= attribute(&element, "name")? == "go.version",
                    b"skipped" => {
                        if let Some(name) = open_test.take() {
                            self.add_skip(&name);
                        }
                    }
                    b"failure" | b"error" => {
                        let failure = read_failure(&element, &mut reader)?;
                        if let Some(name) = open_test.take() {
                            self.add_failure(&name, failure);
                        }
                    }
                    _ => {}
                },
                Event::End(element) if element.name().as_ref() == b"testcase" => {
                    if let Some(name) = open_test.take() {
                        self.add_pass(&name);
                    }
                }
                Event::Eof => return Ok(()),
                _ => {}
            }
        }
    }
}

fn full_name(test: &BytesStart<'_>) -> Result<String> {
    let class = attribute(test, "classname")?;
    let name = attribute(test, "name")?;
    Ok(if class.is_empty() { name } else { format!("{class}.{name}") })
}

/// GoogleTest and CTest mark such a test with an attribute, and have no `skipped` element.
fn is_disabled(test: &BytesStart<'_>) -> Result<bool> {
    Ok(["notrun", "disabled"].contains(&attribute(test, "status")?.as_str()))
}

/// Reads up to the end of the element.
fn read_failure(element: &BytesStart<'_>, reader: &mut Reader<&[u8]>) -> Result<TestFailure> {
    let message = attribute(element, "message")?;
    let failure = TestFailure::new(&message, element.name().as_ref() == b"failure" && !is_other_exception(&message));
    let escaped = reader.read_text(element.name())?;
    let escaped = String::from_utf8_lossy(&escaped);
    let details = unescape(&escaped).unwrap_or(escaped.clone());
    // pytest marks the statement that has failed.
    Ok(match details.lines().find_map(|line| line.strip_prefix("> ")) {
        Some(statement) => failure.with_statement(statement),
        None => failure.with_location_in(&details),
    })
}

/// Empty if it is missing.
fn attribute(element: &BytesStart<'_>, name: &str) -> Result<String> {
    let Some(attribute) = element.try_get_attribute(name)? else { return Ok(String::new()) };
    Ok(attribute.normalized_value(XmlVersion::default())?.into_owned())
}
