//! Roles that run a built-in system, such as the database of an application. That system is a *part* of the description.

use rashomon_install::Install;
use rashomon_system::split_version;

use super::{Description, Protocol, Role, Setting};
use crate::NativeProtocol;
use crate::template::variables::words_in_tags;

impl Description {
    /// The roles with a `system`, each with the description of that system.
    pub(crate) fn parts(&self) -> impl Iterator<Item = (&Role, &Self)> {
        self.roles.iter().filter_map(|role| Some((role, role.part.as_deref()?)))
    }

    /// What the roles with a `system` need installed, each with the name of that system.
    pub fn installs_of_parts(&self) -> impl Iterator<Item = (&str, &Install)> {
        self.parts().map(|(_, part)| (part.name.as_str(), &part.install))
    }

    /// Finds the `system` of each role, and declares its settings as `ROLE.NAME`.
    pub(crate) fn add_parts(&mut self, built_in: &[&Self]) -> Result<(), String> {
        for role in &mut self.roles {
            let Some(system) = &role.system else { continue };
            let in_role = |problem| format!("in the role {}: {problem}", role.name);
            let mut part = find_part(system, built_in).map_err(in_role)?;
            for (name, setting) in part.settings_for(role).map_err(in_role)? {
                if self.settings.insert(name.clone(), setting).is_some() {
                    return Err(in_role(format!("[settings] has {name:?}, too: move it to `settings` of the role")));
                }
            }
            part.port = *role.port.get_or_insert(part.port);
            role.clients = false;
            if let Some(service) = part.roles.first() {
                role.external = service.external;
                role.errors.extend_from_slice(&service.errors);
            }
            role.part = Some(part.into());
        }
        Ok(())
    }

    /// The settings of the servers. Those of Rashomon's clients would have no effect.
    fn settings_for(&self, role: &Role) -> Result<Vec<(String, Setting)>, String> {
        let words = words_in_tags(&(&self.processes, &self.files, &self.init));
        let mut settings = self.settings.clone();
        settings.retain(|name, _| words.contains(&format!("settings.{name}")));
        if let Some(unknown) = role.settings.keys().find(|name| !settings.contains_key(*name)) {
            let known = Vec::from_iter(settings.into_keys()).join(", ");
            return Err(format!("the servers of {} have no setting {unknown:?}: use one of {known}", self.name));
        }
        let declare = |(name, setting): (String, Setting)| {
            let default = role.settings.get(&name).unwrap_or(&setting.default).clone();
            // A search tests the application, so it does not vary the part.
            (format!("{}.{name}", role.name), Setting { default, safe: Vec::new(), ..setting })
        };
        Ok(settings.into_iter().map(declare).collect())
    }

    /// Whether it is a single external role, such as S3. It has no clients, so it can only be a part.
    pub(crate) fn is_service(&self) -> bool {
        matches!(&self.roles[..], [role] if role.external) && self.protocol == Protocol::None && self.tests.is_empty()
    }

    /// A part gets its files, `[[init]]`, processes and its health probe. It must need nothing else.
    fn can_be_part(&self) -> bool {
        let has_native_probe = matches!(self.protocol, Protocol::Native(_)) && self.probes().next().is_none();
        let is_plain = self.is_service() || (has_native_probe && self.roles.is_empty());
        is_plain && self.min_nodes == 1 && self.setup.is_empty() && !self.has_images()
    }

    pub(crate) fn check_parts(&self, protocols: &[NativeProtocol]) -> Result<(), String> {
        self.roles.iter().try_for_each(|role| {
            self.check_part(role, protocols).map_err(|problem| format!("in the role {}: {problem}", role.name))
        })
    }

    fn check_part(&self, role: &Role, protocols: &[NativeProtocol]) -> Result<(), String> {
        let Some(part) = &role.part else {
            return if role.settings.is_empty() { Ok(()) } else { Err("settings needs `system`".into()) };
        };
        let name = &part.name;
        // The nodes of a part all start at once.
        let max_nodes = if part.first_node_url.is_some() { Some(1) } else { part.max_nodes };
        let mut owners = self.processes.iter().map(|it| &it.role).chain(self.files.iter().map(|it| &it.role));
        let has_probe = role.ready.is_some() || role.leader.is_some();
        if !part.can_be_part() {
            Err(format!("{name} can't be the system of a role"))
        } else if let Some(max) = max_nodes.filter(|max| role.nodes.is_none_or(|nodes| nodes > *max)) {
            Err(format!("with {name}, nodes can be at most {max}"))
        } else if has_probe || owners.any(|owner| owner.as_ref() == Some(&role.name)) {
            Err(format!("{name} has its own processes, files and probes: remove those of this role"))
        } else if self.membership.is_some() {
            Err(format!("[membership] would also remove the nodes of {name}: use a [[fault]] with a role instead"))
        } else if part.is_service() {
            part.check_servers(protocols)
        } else {
            part.check(protocols)
        }
    }
}

fn find_part(system: &str, built_in: &[&Description]) -> Result<Description, String> {
    let (name, version) = split_version(system);
    let possible = || built_in.iter().copied().filter(|description| description.can_be_part());
    let Some(mut part) = possible().find(|description| description.name == name).cloned() else {
        let known = Vec::from_iter(possible().map(|description| description.name.as_str())).join(", ");
        return Err(format!("{system:?} can't be the system of a role: use one of {known}, or write a [[process]]"));
    };
    if let Some(version) = version {
        part.install.select(version);
    }
    // They are about the data and the workloads of Rashomon's own clients.
    part.custom_faults.clear();
    part.documented.clear();
    part.membership = None;
    // An application may run CREATE DATABASE, which needs the template databases of PostgreSQL.
    if let Some(templates) = part.settings.get_mut("templates") {
        templates.default = "keep".into();
    }
    Ok(part)
}
