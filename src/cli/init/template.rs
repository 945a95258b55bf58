//! The examples that a project can start from. Their files are in `examples/templates/`.

use clap::ValueEnum;

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Template {
    /// A storage engine behind a small HTTP wrapper
    Storage,
    /// A replicated service on three nodes
    Service,
    /// An application with a job queue
    Queue,
    /// An application that calls somebody else's service
    WebService,
}

/// The files of a template.
pub(super) struct Example {
    /// Its first line has the name of the system.
    description: &'static str,
    /// The name and the content of each other file.
    pub(super) programs: &'static [(&'static str, &'static str)],
    /// The program that defines `PLANTED_BUG`.
    pub(super) file_with_bug: &'static str,
    /// A file in `docs/guides/`.
    pub(super) guide: &'static str,
}

macro_rules! text_of {
    ($path:literal) => {
        include_str!(concat!("../../../examples/templates/", $path))
    };
}

impl Template {
    pub(super) fn example(self) -> Example {
        match self {
            Self::Storage => Example {
                description: text_of!("storage/storage.toml"),
                programs: &[("server.py", text_of!("storage/server.py")), ("engine.py", text_of!("storage/engine.py"))],
                file_with_bug: "engine.py",
                guide: "storage-engine.md",
            },
            Self::Service => Example {
                description: text_of!("service/service.toml"),
                programs: &[("server.py", text_of!("service/server.py"))],
                file_with_bug: "server.py",
                guide: "replicated-service.md",
            },
            Self::Queue => Example {
                description: text_of!("queue/queue.toml"),
                programs: &[
                    ("app.py", text_of!("queue/app.py")),
                    ("broker.py", text_of!("queue/broker.py")),
                    ("rules.py", text_of!("queue/rules.py")),
                ],
                file_with_bug: "app.py",
                guide: "job-queue.md",
            },
            Self::WebService => Example {
                description: text_of!("web-service/web-service.toml"),
                programs: &[
                    ("app.py", text_of!("web-service/app.py")),
                    ("payments.py", text_of!("web-service/payments.py")),
                    ("rules.py", text_of!("web-service/rules.py")),
                ],
                file_with_bug: "app.py",
                guide: "web-service.md",
            },
        }
    }
}

impl Example {
    pub(super) fn description_for(&self, system_name: &str) -> String {
        let (_, other_lines) = self.description.split_once('\n').unwrap_or_default();
        format!("name = \"{system_name}\"\n{other_lines}")
    }
}
