//! Reads JUnit XML. Its dialects only agree on a few elements, so all others are ignored.

use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, Result, XmlVersion};

use super::{TestReport, is_other_exception};

impl TestReport {
    pub(super) fn add_junit(&mut self, xml: &str) -> Result<()> {
        let mut reader = Reader::from_str(xml);
        reader.config_mut().expand_empty_elements = true;
        // The name of the current test, until its result is known.
        let mut open_test = None;
        loop {
            match reader.read_event()? {
                Event::Start(element) => self.add_element(&element, &mut open_test)?,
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

    fn add_element(&mut self, element: &BytesStart<'_>, open_test: &mut Option<String>) -> Result<()> {
        match element.name().as_ref() {
            b"testcase" => {
                let class = attribute(element, "classname")?;
                let name = attribute(element, "name")?;
                *open_test = Some(if class.is_empty() { name } else { format!("{class}.{name}") });
            }
            b"property" => self.may_be_cached |= attribute(element, "name")? == "go.version",
            b"skipped" => {
                if let Some(name) = open_test.take() {
                    self.add_skip(&name);
                }
            }
            tag @ (b"failure" | b"error") => {
                let message = attribute(element, "message")?;
                if let Some(name) = open_test.take() {
                    self.add_failure(&name, &message, tag == b"failure" && !is_other_exception(&message));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Empty if it is missing.
fn attribute(element: &BytesStart<'_>, name: &str) -> Result<String> {
    let Some(attribute) = element.try_get_attribute(name)? else { return Ok(String::new()) };
    Ok(attribute.normalized_value(XmlVersion::default())?.into_owned())
}
