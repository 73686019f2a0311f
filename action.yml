name: Holdfast
description: Runs a Kafka application under faults, and fails unless it is shown to lose no data (experimental)

inputs:
  args:
    description: >-
      The arguments of holdfast, starting with run, explore, replay or merge.
      Quotes group words as in a shell, but nothing is expanded. Put JSON in single quotes.
    required: true
  archive:
    description: >-
      The path or URL of Holdfast's archive for the runner's platform.
      Without it, the action builds its own checkout, which needs Node 26.10 or later.
  sha256:
    description: The checksum that the archive must have
  working-directory:
    description: The directory in which Holdfast and the application run
    default: .
  report:
    description: The report directory, relative to the working directory
    default: holdfast-report
  artifact-name:
    description: The name of the uploaded report, which must be unique in the workflow run. If empty, nothing is uploaded.
    default: holdfast-report

outputs:
  verdict:
    description: passed, failed, inconclusive or broken
    value: ${{ steps.holdfast.outputs.verdict }}
  exit-code:
    description: The exit code of holdfast
    value: ${{ steps.holdfast.outputs.exit-code }}
  report:
    description: The path of a copy of the report without the evidence, or empty if there is no report
    value: ${{ steps.holdfast.outputs.report }}

runs:
  using: composite
  steps:
    # The inputs are passed as variables, so that no shell ever evaluates them.
    - id: holdfast
      shell: bash
      env:
        INPUT_ARGS: ${{ inputs.args }}
        INPUT_ARCHIVE: ${{ inputs.archive }}
        INPUT_SHA256: ${{ inputs.sha256 }}
        INPUT_WORKING_DIRECTORY: ${{ inputs.working-directory }}
        INPUT_REPORT: ${{ inputs.report }}
      run: exec bash "$GITHUB_ACTION_PATH/scripts/action.sh"
    - if: ${{ !cancelled() && steps.holdfast.outputs.report != '' && inputs.artifact-name != '' }}
      uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
      with:
        name: ${{ inputs.artifact-name }}
        path: ${{ steps.holdfast.outputs.report }}
