name: etcdrill scenarios
description: Runs etcd procedures under faults in a lab, and keeps the reports.

inputs:
  scenarios:
    description: A directory or a file of scenarios, or a built-in tier, suite or name. Separate several with commas.
    required: true
  explore:
    description: A budget, such as 5m. The action then runs scenario:explore on the one file that scenarios names.
    default: ""
  inventory:
    description: The inventory for scenarios that name none. By default, the built-in one.
    default: ""
  lab:
    description: The kind of lab, embedded or container. By default, the embedded lab, and the container lab for a script that needs it.
    default: ""
  shard:
    description: The part to run, as I/N, such as 2/4.
    default: 1/1
  seed:
    description: The seed. All shards need the same one.
    default: ${{ github.run_id }}
  strict:
    description: Fail if a scenario has a warning or is skipped, unless it expects that.
    default: "false"
  etcdrill:
    description: The path of an etcdrill program. By default, the action builds the version that it belongs to, which needs Go.
    default: ""
  sudo:
    description: Run as root. Disk faults need that, and so does the embedded lab on Ubuntu 24.04, which restricts namespaces.
    default: "true"
  artifact:
    description: The start of the artifact's name; the lab and the shard are appended. Empty uploads nothing.
    default: etcdrill

outputs:
  results:
    description: The directory with junit.xml, summary.md and the run directories.
    value: ${{ steps.run.outputs.results }}
  junit:
    description: The path of the JUnit file.
    value: ${{ steps.run.outputs.junit }}

runs:
  using: composite
  steps:
    - id: run
      name: Run the scenarios
      shell: bash
      # Inputs reach the script as variables, so that the shell never parses them.
      env:
        INPUT_SCENARIOS: ${{ inputs.scenarios }}
        INPUT_EXPLORE: ${{ inputs.explore }}
        INPUT_INVENTORY: ${{ inputs.inventory }}
        INPUT_LAB: ${{ inputs.lab }}
        INPUT_SHARD: ${{ inputs.shard }}
        INPUT_SEED: ${{ inputs.seed }}
        INPUT_STRICT: ${{ inputs.strict }}
        INPUT_ETCDRILL: ${{ inputs.etcdrill }}
        INPUT_SUDO: ${{ inputs.sudo }}
        INPUT_ARTIFACT: ${{ inputs.artifact }}
      run: '"$GITHUB_ACTION_PATH/run.sh"'
    - name: Upload the reports
      if: always() && steps.run.outputs.artifact != ''
      uses: actions/upload-artifact@v7
      with:
        name: ${{ steps.run.outputs.artifact }}
        path: ${{ steps.run.outputs.results }}
        if-no-files-found: ignore
        overwrite: true
