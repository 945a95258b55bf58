name: Rashomon
description: Test a distributed system under partitions and kills, and check that its history is consistent
inputs:
  args:
    description: >-
      Arguments of `rashomon`, as in a shell, such as `campaign campaigns/nightly.toml` or `test my-server.toml`.
      Without them, rashomon is only installed, for the next steps
    default: ""
  package:
    description: The path or URL of the wheel that `make dist` builds. There is no release on PyPI yet
    required: true
  install:
    description: Real systems that the tests need, such as `redis etcd`. Only Rashomon's own cache folder changes
    default: ""
  artifact:
    description: Name of the artifact with the results. It must be unique in a workflow run
    default: rashomon-${{ github.job }}
runs:
  using: composite
  steps:
    - name: Install rashomon
      shell: bash
      env:
        PACKAGE: ${{ inputs.package }}
      run: |
        # Ubuntu 24.04 and newer don't let ordinary users build a sandbox.
        if [ -e /proc/sys/kernel/apparmor_restrict_unprivileged_userns ]; then
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
        fi
        python3 -m venv "$RUNNER_TEMP/rashomon"
        "$RUNNER_TEMP/rashomon/bin/pip" install --quiet "$PACKAGE"
        echo "$RUNNER_TEMP/rashomon/bin" >> "$GITHUB_PATH"
        "$RUNNER_TEMP/rashomon/bin/rashomon" doctor
    - name: Install real systems
      if: inputs.install != ''
      shell: bash
      env:
        SYSTEMS: ${{ inputs.install }}
      run: rashomon install $SYSTEMS
    - name: Restore the history of findings
      if: startsWith(inputs.args, 'campaign')
      uses: actions/cache/restore@v4
      with:
        path: results/campaigns/*/history.json
        key: ${{ inputs.artifact }}-${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: ${{ inputs.artifact }}-
    - name: Run rashomon
      if: inputs.args != ''
      shell: bash
      env:
        RASHOMON_ARGS: ${{ inputs.args }}
      # With exec, rashomon gets the signal when the job is cancelled.
      run: eval "exec rashomon $RASHOMON_ARGS"
    - name: Save the history of findings
      if: always() && startsWith(inputs.args, 'campaign')
      uses: actions/cache/save@v4
      with:
        path: results/campaigns/*/history.json
        key: ${{ inputs.artifact }}-${{ github.run_id }}-${{ github.run_attempt }}
    - name: Upload the results
      if: always() && inputs.args != ''
      uses: actions/upload-artifact@v4
      with:
        name: ${{ inputs.artifact }}
        # `latest` is a link to a folder that is uploaded anyway.
        path: |
          results
          !results/**/latest
