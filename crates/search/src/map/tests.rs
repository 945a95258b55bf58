use rashomon_core::NodeId;
use rashomon_nemesis::FaultKind;

use super::*;

const KILL: &[FaultKind] = &[FaultKind::Kill];
const PLANS: u64 = 1_000;

fn site(name: &str) -> Site {
    Site::File(name.into())
}

/// Each of ten catch-ups has these sites, which have so many visits in the whole run.
fn survey(sites: &[(&str, u32)]) -> Survey {
    let sighting = |&(name, visits): &(&str, u32)| Sighting {
        activity: Activity::CatchUp,
        site: site(name),
        periods: 10,
        seen: 10,
        seen_at_own_node: 10,
        visits,
        delay_ms: 5,
        calls: 1,
    };
    Survey { sightings: sites.iter().map(sighting).collect(), ..Survey::default() }
}

fn kill_at(name: &str) -> Hit {
    Hit {
        at: Time(1),
        activities: [Activity::CatchUp].into(),
        site: site(name),
        fault: SiteFault::Kind(FaultKind::Kill),
    }
}

fn settings(changed: &[(&str, &'static str)]) -> BTreeMap<String, &'static str> {
    changed.iter().map(|(name, value)| ((*name).into(), *value)).collect()
}

/// How many of the plans first aim at this site.
fn percent_at(name: &str, map: &SystemMap, changed: &[(&str, &'static str)]) -> u64 {
    let first = |seed| Targets::new(map, &settings(changed)).aim(&Activity::CatchUp, KILL, &mut Rng::from_seed(seed));
    (0..PLANS).filter(|seed| first(*seed).unwrap().site == site(name)).count() as u64 * 100 / PLANS
}

#[test]
fn rare_sites_come_first_until_faults_have_hit_them() {
    let mut map = SystemMap::default();
    let mut run = survey(&[("write of log", 1000), ("rename of snapshot", 10)]);
    map.learn_sites(&run, &settings(&[]), None);
    assert!(percent_at("rename of snapshot", &map, &[]) > 85);
    assert!(Targets::new(&map, &settings(&[])).aim(&Activity::Join, KILL, &mut Rng::from_seed(1)).is_none());

    run.hits = vec![kill_at("rename of snapshot"); 100];
    map.learn_sites(&run, &settings(&[]), None);
    assert!(percent_at("rename of snapshot", &map, &[]) < 15);
}

#[test]
fn a_site_of_one_run_comes_before_a_site_of_all_runs() {
    let mut map = SystemMap::default();
    map.learn_sites(&survey(&[("election", 10), ("snapshot", 10)]), &settings(&[]), None);
    assert!((45..55).contains(&percent_at("snapshot", &map, &[])));
    for _ in 0..9 {
        map.learn_sites(&survey(&[("election", 10)]), &settings(&[]), None);
    }
    assert!(percent_at("snapshot", &map, &[]) > 65);
}

#[test]
fn all_sites_of_a_recovery_are_rare_even_if_other_work_has_them_too() {
    let mut run = survey(&[("open of lock", 10), ("fsync of log", 1000)]);
    run.sightings.iter_mut().for_each(|sighting| sighting.activity = Activity::Recovery);
    let mut map = SystemMap::default();
    map.learn_sites(&run, &settings(&[]), None);
    let targets = || Targets::new(&map, &settings(&[]));
    let first = |seed| targets().aim(&Activity::Recovery, KILL, &mut Rng::from_seed(seed)).unwrap().site;
    let at_log = (0..PLANS).filter(|seed| first(*seed) == site("fsync of log")).count();
    assert!((450..550).contains(&at_log), "{at_log}");
    assert_eq!(targets().file_sites(&Activity::Recovery), 2);
}

#[test]
fn a_call_of_most_rounds_comes_before_one_that_a_wait_would_miss() {
    let mut run = survey(&[("", 500), ("", 1)]);
    for (sighting, (name, seen)) in run.sightings.iter_mut().zip([("app>s3 PUT", 10), ("app>s3 HEAD", 1)]) {
        *sighting = Sighting { activity: Activity::Load, site: Site::Call(name.into()), seen, ..sighting.clone() };
    }
    let mut map = SystemMap::default();
    map.learn_sites(&run, &settings(&[]), None);
    let aim = |activity, seed| {
        let kill = [SiteFault::Kind(FaultKind::Kill)];
        Targets::new(&map, &settings(&[])).aim_at_call(activity, &kill, |_, _| 1.0, &mut Rng::from_seed(seed))
    };
    let at_put = (0..PLANS).filter(|seed| aim(&Activity::Load, *seed).unwrap().site == "app>s3 PUT").count();
    assert!((700..800).contains(&at_put), "{at_put}");
    assert!(aim(&Activity::Recovery, 1).is_none());
}

#[test]
fn a_function_is_only_a_target_for_holds_and_asks_for_no_settings() {
    let mut run = survey(&[("", 10)]);
    run.sightings[0].site = "code:install".to_owned().into();
    let mut map = SystemMap::default();
    map.learn_sites(&run, &settings(&[("threshold", "3")]), None);
    let rng = &mut Rng::from_seed(1);
    let mut targets = Targets::new(&map, &settings(&[]));
    let aim = targets.aim(&Activity::CatchUp, KILL, rng).unwrap();
    let event = aim.site.event(aim.number, false);
    assert_eq!(("code:install".parse(), Site::of_event(&event)), (Ok(event), Some(aim.site)));
    assert!(targets.without_code().aim(&Activity::CatchUp, KILL, rng).is_none());
    assert!(map.settings_for_rare_site(rng).is_none());
}

#[test]
fn a_pair_with_a_finding_is_avoided_until_the_next_night() {
    let mut map = SystemMap::default();
    let run = Survey { hits: vec![kill_at("a")], ..survey(&[("a", 10), ("b", 10)]) };
    map.learn_sites(&run, &settings(&[]), run.hits.first());
    assert!(percent_at("a", &map, &[]) < 5);

    let saved: SystemMap = serde_json::from_str(&serde_json::to_string(&map).unwrap()).unwrap();
    assert!((45..55).contains(&percent_at("a", &saved, &[])));
}

#[test]
fn a_site_needs_the_settings_that_all_its_runs_had_changed() {
    let mut map = SystemMap::default();
    let run = survey(&[("rename of snapshot", 10)]);
    map.learn_sites(&run, &settings(&[("threshold", "3"), ("compression", "on")]), None);
    map.learn_sites(&run, &settings(&[("threshold", "8"), ("batch", "1")]), None);
    for _ in 0..2 {
        map.learn_sites(&survey(&[("write of log", 10)]), &settings(&[]), None);
    }
    let learned = map.settings_for_rare_site(&mut Rng::from_seed(1)).unwrap();
    assert_eq!(*learned, [("threshold".into(), "8".into())].into());
    assert!(percent_at("rename of snapshot", &map, &[]) < 15);
    assert!(percent_at("rename of snapshot", &map, &[("threshold", "2")]) > 45);
}

#[test]
fn the_oldest_sites_are_forgotten() {
    let mut map = SystemMap::default();
    for number in 0..MAX_SITES + 5 {
        map.learn_sites(&survey(&[("always", 1), (&format!("site {number}"), 1)]), &settings(&[]), None);
    }
    assert_eq!(map.sites.len(), MAX_SITES);
    assert!(map.sites.contains_key(&site("always")) && !map.sites.contains_key(&site("site 0")));
}

#[test]
fn a_role_is_spared_until_it_uses_its_data_folder() {
    let (api, database) = (NodeId(1), NodeId(2));
    let mut map = SystemMap::default();
    let mut learn = |writing: &[NodeId], unused: Option<&[NodeId]>| {
        let writing_nodes = writing.iter().copied().collect();
        let unused_disks = unused.map(|nodes| nodes.iter().copied().collect());
        let roles = [("api".into(), vec![api]), ("database".into(), vec![database])];
        map.learn_roles(roles.into(), &Survey { writing_nodes, unused_disks, ..Survey::default() });
        map.roles_without_files()
    };
    assert_eq!(learn(&[database], None), ["api"]);
    assert!(learn(&[api, database], None).is_empty());
    assert_eq!(learn(&[api, database], Some(&[api])), ["api"]);
    assert!(learn(&[api, database], Some(&[])).is_empty());
    assert!(learn(&[], Some(&[api, database])).is_empty());
}
