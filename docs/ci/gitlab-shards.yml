# Tests a project every night in four jobs at the same time. Add these jobs to .gitlab-ci.yml, and create a schedule under Build > Pipeline
# schedules.
stages: [test, report]

.rashomon:
  # Build the Containerfile, and push the image to the registry of your project under this name.
  image:
    name: $CI_REGISTRY_IMAGE/rashomon
    entrypoint: [""]
  # A runner with these lines under [runners.docker] in its config.toml (docs/guides/ci.md):
  #   cap_add = ["SYS_ADMIN", "NET_ADMIN"]
  #   security_opt = ["seccomp=unconfined", "apparmor=unconfined"]
  #   devices = ["/dev/fuse"]
  tags: [rashomon]
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
      when: always
  variables:
    RASHOMON_AUTO_INSTALL: "1"
  before_script:
    - rashomon doctor
  # No violation was found, but a result is unknown: a warning.
  allow_failure:
    exit_codes: [2]
  artifacts:
    when: always
    expire_in: 30 days
    paths: [results/]

rashomon:
  extends: .rashomon
  stage: test
  timeout: 4h
  # Each job runs its shard.
  parallel: 4
  script:
    - rashomon test --for 2h --keep-going --tested-version "$CI_COMMIT_SHA" --shard "$CI_NODE_INDEX/4"

rashomon-report:
  extends: .rashomon
  stage: report
  script:
    - rashomon campaign merge results
  # The history of findings, for the next night.
  cache:
    key: rashomon
    paths: [results/campaigns/rashomon/history.json]
    when: always
  artifacts:
    reports:
      # The folder of a campaign has its start time as its name. Those of shards have a longer one.
      junit: results/campaigns/rashomon/2*Z/junit.xml
