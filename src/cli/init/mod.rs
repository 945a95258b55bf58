//! `rashomon init`: creates a project, with a small working example that the user replaces with their own system.

mod compose;
mod openapi;
mod template;

use std::fs::{self, File};
use std::io::Write;
use std::path::{self, Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, anyhow};
use clap::Args;
use rashomon_store::project;
use rashomon_system::quote;

use super::Failure;
use openapi::Api;
use template::{Example, Template};

/// Where coding agents look for the skills of a repository.
const SKILL_PATH: &str = ".agents/skills/rashomon/SKILL.md";

/// Marks a value that the user must fill in. It is not valid TOML, so a test fails and shows its line.
const BLANK: &str = "???";

const EXAMPLES: &str = "\
Examples:
  rashomon init my-engine --template storage    a project for a storage engine
  rashomon init --from compose.yaml             a project for the services of a compose file
  rashomon init --from openapi.json             a project with the operations of an API
  rashomon init --skill                         instructions for a coding agent that sets up the tests

Existing files are never changed.";

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct InitArgs {
    /// Folder of the project, which also names the system [default: the current folder]
    folder: Option<PathBuf>,
    /// Kind of example to start from
    #[arg(long, value_enum, value_name = "KIND", default_value_t = Template::Service)]
    template: Template,
    /// Start from this compose file or OpenAPI 3 document instead [default folder: that of the file]
    #[arg(long, value_name = "FILE", conflicts_with = "template")]
    from: Option<PathBuf>,
    /// Only write instructions for coding agents, to .agents/skills/rashomon/SKILL.md
    #[arg(long, conflicts_with_all = ["template", "from"])]
    skill: bool,
}

/// Writes the files, and prints the command for the first test.
pub(crate) fn run(args: &InitArgs) -> Result<ExitCode, Failure> {
    let folder = args.folder.as_deref().unwrap_or(Path::new(""));
    if let Some(file) = &args.from {
        match Api::read(file) {
            Some(api) => api.create_project(args.folder.as_deref().or(file.parent()).unwrap_or(folder))?,
            None => compose::run(file, args.folder.as_deref())?,
        }
    } else if args.skill {
        create(folder, &[(SKILL_PATH, include_str!("SKILL.md"))])?;
        outln!("\nIf your agent reads its skills from another folder, move the folder `rashomon` there.");
    } else {
        create_from_template(args.template, folder)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn create_from_template(template: Template, folder: &Path) -> Result<(), Failure> {
    let name = system_name(&absolute(folder)?.file_name().unwrap_or_default().to_string_lossy());
    let example = template.example();
    let description_file = format!("{name}.toml");
    let description = example.description_for(&name);
    let project_file = project_file(&description_file);
    let mut files = vec![(project::FILE, project_file.as_str()), (&description_file, &description)];
    files.extend(example.programs);
    create(folder, &files)?;
    ignore_results(folder)?;

    let Example { file_with_bug, guide, .. } = example;
    outln!("\nTo see a finding, set PLANTED_BUG = True in {file_with_bug}.");
    outln!("Then replace the example with your own system, as docs/guides/{guide} shows.");
    let is_here = folder.components().all(|component| component == path::Component::CurDir);
    let enter = if is_here { String::new() } else { format!("cd {} && ", quote(&folder.to_string_lossy())) };
    outln!("\nRun the first test:\n\n  {enter}rashomon test");
    Ok(())
}

fn absolute(path: &Path) -> Result<PathBuf, Failure> {
    path::absolute(Path::new(".").join(path)).map_err(|error| Failure::Input(error.into()))
}

/// The closest name that a description can have. `rashomon test FOLDER` looks for a file with the name of the folder.
fn system_name(wanted: &str) -> String {
    let name = wanted.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    let is_project_file = format!("{name}.toml") == project::FILE;
    if name.starts_with(|c: char| c.is_ascii_lowercase()) && !is_project_file { name } else { format!("system-{name}") }
}

/// The text of a project file that searches one system.
fn project_file(description_file: &str) -> String {
    format!(
        "# `rashomon test` runs the tests in regressions/, and then searches for this long.\n\
         for = \"1m\"\n\n[[search]]\nsystem = \"./{description_file}\"\n"
    )
}

/// Results are large, and belong to one machine.
fn ignore_results(folder: &Path) -> Result<(), Failure> {
    const FILE: &str = ".gitignore";
    if exists(&folder.join(FILE)) { Ok(()) } else { create(folder, &[(FILE, "/results/\n__pycache__/\n")]) }
}

fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// Writes files, each with its name and content, unless one of them exists.
fn create(folder: &Path, files: &[(&str, &str)]) -> Result<(), Failure> {
    if let Some(path) = files.iter().map(|(file, _)| folder.join(file)).find(|path| exists(path)) {
        return Err(Failure::Input(anyhow!("{} exists already: remove it, or choose another folder", path.display())));
    }
    for (file, content) in files {
        let path = folder.join(file);
        let write = || {
            fs::create_dir_all(path.parent().unwrap_or(folder))?;
            File::create_new(&path)?.write_all(content.as_bytes())
        };
        write().with_context(|| format!("writing {}", path.display())).map_err(Failure::Internal)?;
        outln!("created {}", path.display());
    }
    Ok(())
}
