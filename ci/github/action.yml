# Gate a pull request on a Testimony hunt:
#
#   - uses: OWNER/REPO/ci/github@main
#     with:
#       scenario: ci/scenario.toml
#
# OWNER/REPO is the repository that holds Testimony. The action downloads releases only from there.
#
# The job fails with Testimony's own exit code: 1 violation, 2 nothing says what to test,
# 3 undecided, 4 nothing was tested.
name: Testimony
description: Run a replicated system under faults and judge what its clients saw
inputs:
  scenario:
    description: A scenario file of this repository. Without one, `arguments` have to name a system
    default: ""
  arguments:
    description: Further arguments of `testimony run` or `hunt`, such as --target raft --time 20s
    default: ""
  hunt:
    description: How long to hunt; 10m unless `seeds` is given. Each finding is marked as new, ongoing or gone
    default: ""
  seeds:
    description: Run the scenario as it is written under so many seeds, instead of hunting
    default: ""
  first-seed:
    description: The first seed; without it every build gets seeds that no earlier one had
    default: ""
  shards:
    description: How many legs of a matrix share the seeds. Each leg uploads its results
    default: ""
  shard:
    description: Which of the shards this is, from 1; without it the leg's place in the matrix
    default: ""
  merge:
    description: A folder with the downloaded artifacts of all shards, to merge them and run nothing
    default: ""
outputs:
  runs:
    description: The folder that holds the run folders
    value: ${{ steps.prepare.outputs.runs }}
# Every `uses` names a commit. A repository that requires pinned actions checks nested ones too.
runs:
  using: composite
  steps:
    # What is wrong with the call is said before anything is built, which takes minutes.
    - name: Prepare
      id: prepare
      shell: bash
      env:
        SCENARIO: ${{ inputs.scenario }}
        ARGUMENTS: ${{ inputs.arguments }}
        SEEDS: ${{ inputs.seeds }}
        HUNT: ${{ inputs.hunt }}
        FIRST: ${{ inputs.first-seed }}
        SHARDS: ${{ inputs.shards }}
        SHARD: ${{ inputs.shard }}
        MERGE: ${{ inputs.merge }}
        LEG: ${{ strategy.job-index }}
        LEGS: ${{ strategy.job-total }}
      run: |
        fail() {
          local said="$*"
          said=${said//'%'/%25}
          said=${said//$'\r'/%0D}
          echo "::error title=Testimony::${said//$'\n'/%0A}"
          exit 2
        }

        # A misspelt input is an empty one. Testimony would then test the Raft that it brings, and
        # pass for ever.
        named=$SCENARIO$MERGE
        set -f
        for word in $ARGUMENTS; do
          case $word in
            --target | --target=* | --bug | --bug=* | --) named=$word ;;
            *) if [[ -f $word ]]; then named=$word; fi ;;
          esac
        done
        set +f
        [[ -n $named ]] || fail "nothing says what to test: give \`scenario\` a scenario file" \
          "of this repository (\`testimony init\` writes one), or name a system in \`arguments\`," \
          "such as --target raft"
        [[ -z $SCENARIO || -f $SCENARIO ]] || fail "there is no file $SCENARIO here: is" \
          "\`scenario\` spelt as in the repository, and does actions/checkout come before this?"
        # Plain runs have no power losses, so they pass a store that never syncs.
        [[ -n $SEEDS$MERGE ]] || : "${HUNT:=10m}"
        # No hunt gets through so many seeds, so each build has new ones. A merge uses none.
        [[ -z $HUNT$MERGE ]] || SEEDS=1000000000
        # Shards cannot go on where the last hunt stopped. With this step they begin at another length
        # of run each night, if they have the five minutes that the longest needs.
        [[ -z $SHARDS || ! $HUNT =~ ^([1-9][0-9]*h|([5-9]|[1-9][0-9]+)m) ]] || SEEDS=1000000017
        [[ $SEEDS =~ ^[1-9][0-9]*$ ]] || fail "\`seeds\` is \"$SEEDS\": give a number from 1 on"
        : "${FIRST:=$((GITHUB_RUN_NUMBER * SEEDS))}"
        [[ $FIRST =~ ^(0|[1-9][0-9]*)$ ]] || fail "\`first-seed\` is \"$FIRST\", which is no number"
        if [[ -n $SHARDS ]]; then
          [[ $SHARDS =~ ^[1-9][0-9]*$ ]] && ((SHARDS <= SEEDS)) ||
            fail "\`shards\` is \"$SHARDS\": give a number from 1 to \`seeds\`, which is $SEEDS"
          # Otherwise no leg would run some of the seeds, and every leg could still be green.
          [[ -n $SHARD || ${LEGS:-1} == "$SHARDS" ]] || fail "\`shards\` is $SHARDS, but the" \
            "matrix has ${LEGS:-1} legs: make them equal, or say in \`shard\` which this is"
          : "${SHARD:=$((${LEG:-0} + 1))}"
          [[ $SHARD =~ ^[1-9][0-9]*$ ]] && ((SHARD <= SHARDS)) ||
            fail "\`shard\` is \"$SHARD\": give a number from 1 to $SHARDS"
        fi
        [[ -z $SHARD || -n $SHARDS ]] || fail "\`shard\` needs \`shards\`"
        [[ -z $MERGE || -d $MERGE ]] || fail "there is no folder $MERGE to merge: does" \
          "actions/download-artifact come before this, and did a shard upload its results?"

        # The program is known by what it is built from and for: a tag, a branch that moves and a
        # commit are then all the same to the cache.
        sum=$(bash "$GITHUB_ACTION_PATH/../release/fingerprint")
        libc=$(getconf GNU_LIBC_VERSION 2>/dev/null | tr ' ' -) || libc=other

        # Names that no other leg of a matrix has, nor an earlier use in this job.
        runs=$RUNNER_TEMP/testimony-runs
        evidence=testimony-runs-$GITHUB_JOB-$GITHUB_RUN_ATTEMPT
        ((${LEG:-0} == 0)) || evidence+=-leg-$LEG
        use=1
        while [[ -e $runs ]]; do
          use=$((use + 1))
          runs=$RUNNER_TEMP/testimony-runs-$use
        done
        mkdir -p "$runs"
        ((use == 1)) || evidence+=-use-$use

        # All calls of a reusable workflow have the same GITHUB_JOB, so only what they test tells
        # them apart. The values of --set may be secrets, which a checksum would help to guess.
        tested="$RUNNER_OS $RUNNER_ARCH $MERGE"
        previous=
        set -f
        for word in $ARGUMENTS; do
          if [[ $previous == --set || $word == --set=* ]]; then
            word=${word#--set=}
            word=${word%%=*}
          fi
          tested+=" $word"
          previous=$word
        done
        set +f

        # Each job remembers its own earlier hunts. The job that merges shards does so for them.
        job_memory=
        memory=
        if [[ -n $MERGE || (-n $HUNT && -z $SHARDS) ]]; then
          job=$(cksum <<<"${GITHUB_WORKFLOW:-} $GITHUB_JOB ${LEG:-0} $use $SCENARIO")
          call=$(cksum <<<"$tested")
          job_memory=testimony-hunts-${job%% *}-
          memory=$job_memory${call%% *}-
        fi
        {
          echo "memory=$memory"
          echo "job-memory=$job_memory"
          echo "build=$GITHUB_RUN_NUMBER-$GITHUB_RUN_ATTEMPT"
          echo "key=testimony-$RUNNER_OS-$RUNNER_ARCH-$libc-$sum"
          echo "sources=$sum"
          echo "program=$RUNNER_TEMP/testimony-$sum"
          echo "hunt=$HUNT"
          echo "seeds=$FIRST..$((FIRST + SEEDS))"
          echo "shard=${SHARDS:+$SHARD/$SHARDS}"
          echo "campaign=${SHARDS:+shard}${MERGE:+merge}${HUNT:+hunt}"
          echo "runs=$runs"
          echo "evidence=$evidence"
          echo "suffix=$(od -An -N4 -tx4 /dev/urandom | tr -d ' \n')"
        } >>"$GITHUB_OUTPUT"
    # A branch has the version of the last release long after it has moved on, so the sources have
    # to be the same, too.
    - name: Download the release
      id: release
      shell: bash
      env:
        PROGRAM: ${{ steps.prepare.outputs.program }}
        SOURCES: ${{ steps.prepare.outputs.sources }}
        # Empty for an action that is used by its path, which is then built.
        REPOSITORY: ${{ github.action_repository }}
      run: |
        export TESTIMONY_REPOSITORY=${REPOSITORY:+$GITHUB_SERVER_URL/$REPOSITORY}
        cd "$GITHUB_ACTION_PATH/../release"
        code=0
        sh install.sh --version "$(sh version)" --built-from "$SOURCES" --to "$PROGRAM/bin" || code=$?
        case $code in
          0) echo found=true >>"$GITHUB_OUTPUT" ;;
          3) echo "No release fits: Testimony is built, or taken from the cache." ;;
          *) exit 4 ;;
        esac
    - name: Restore the build
      id: cache
      if: steps.release.outputs.found != 'true'
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ steps.prepare.outputs.program }}
        key: ${{ steps.prepare.outputs.key }}
    # With all features, like a release.
    - name: Build
      if: steps.release.outputs.found != 'true' && steps.cache.outputs.cache-hit != 'true'
      shell: bash
      env:
        PROGRAM: ${{ steps.prepare.outputs.program }}
      run: |
        cd "$GITHUB_ACTION_PATH/../.."
        cargo install --locked --all-features --force --root "$PROGRAM" --path harness/cli
    # Before the run, so that a red one does not lose it.
    - name: Save the build
      if: steps.release.outputs.found != 'true' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ steps.prepare.outputs.program }}
        key: ${{ steps.prepare.outputs.key }}
    # A cache cannot be changed, so each build saves a new one and restores the latest. The second
    # prefix keeps a job's hunts when its arguments change.
    - name: Restore the earlier hunts
      if: steps.prepare.outputs.memory != ''
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ steps.prepare.outputs.runs }}.earlier
        key: ${{ steps.prepare.outputs.memory }}${{ steps.prepare.outputs.build }}
        restore-keys: |
          ${{ steps.prepare.outputs.memory }}
          ${{ steps.prepare.outputs.job-memory }}
    - name: Run
      shell: bash
      env:
        SCENARIO: ${{ inputs.scenario }}
        ARGUMENTS: ${{ inputs.arguments }}
        SEEDS: ${{ steps.prepare.outputs.seeds }}
        HUNT: ${{ steps.prepare.outputs.hunt }}
        SHARD: ${{ steps.prepare.outputs.shard }}
        MERGE: ${{ inputs.merge }}
        PROGRAM: ${{ steps.prepare.outputs.program }}
        RUNS: ${{ steps.prepare.outputs.runs }}
      # ARGUMENTS are split into words on purpose, and come last: what stands behind `--` is the
      # user's program. `exec`, since a job that is cancelled tells only this very process.
      run: |
        if [[ -n $MERGE ]]; then
          while IFS= read -r -d '' archive; do
            tar -xzf "$archive" -C "$(mktemp -d "$RUNS/shard.XXXXXX")"
          done < <(find "$MERGE" -name runs.tar.gz -print0)
          exec "$PROGRAM/bin/testimony" merge "$RUNS" --out "$RUNS" --earlier "$RUNS.earlier"
        fi
        set -f
        command=(run --seeds "$SEEDS")
        if [[ -n $HUNT ]]; then
          command=(hunt --for "$HUNT" --seed "${SEEDS%%..*}")
          [[ -n $SHARD ]] || command+=(--earlier "$RUNS.earlier")
          # Otherwise an ongoing finding would end every night's hunt, and hide the new ones.
          if [[ ${GITHUB_EVENT_NAME:-} == schedule && $ARGUMENTS != *--keep-going* ]]; then
            command+=(--keep-going)
          fi
        fi
        exec "$PROGRAM/bin/testimony" "${command[@]}" --out "$RUNS" \
          --junit "$RUNS/junit.xml" ${SHARD:+--shard "$SHARD"} ${SCENARIO:+"$SCENARIO"} $ARGUMENTS
    - name: Remember this hunt
      id: remember
      if: always() && steps.prepare.outputs.memory != ''
      shell: bash
      env:
        RUNS: ${{ steps.prepare.outputs.runs }}
      run: |
        [[ -f $RUNS/results.json ]] || exit 0
        mkdir -p "$RUNS.earlier"
        cp "$RUNS/results.json" "$RUNS.earlier"
        echo results=true >>"$GITHUB_OUTPUT"
    - name: Save the hunts
      if: always() && steps.remember.outputs.results != ''
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ steps.prepare.outputs.runs }}.earlier
        key: ${{ steps.prepare.outputs.memory }}${{ steps.prepare.outputs.build }}
    # upload-artifact drops the modes of loose files, so that no server among them would start again.
    # It also refuses some names, and follows the link `latest`. Hidden files stay out on purpose:
    # a node may have copied a `.env` into its data.
    - name: Pack the evidence
      if: >-
        (failure() || cancelled() || steps.prepare.outputs.campaign != '')
        && steps.prepare.outputs.runs != ''
      shell: bash
      env:
        PROGRAM: ${{ steps.prepare.outputs.program }}
        RUNS: ${{ steps.prepare.outputs.runs }}
        HUNT: ${{ steps.prepare.outputs.hunt }}
      run: |
        mkdir -p "$RUNS.packed"
        cd "$RUNS"
        [[ ! -f junit.xml ]] || cp junit.xml "$RUNS.packed"
        [[ ! -f results.json ]] || cp results.json "$RUNS.packed"
        hidden=$(find . -name '.?*' -prune ! -name .removable ! -name .contents -print)
        if [[ -n $hidden ]]; then
          echo "$hidden" >"$RUNS.packed/left-out.txt"
          echo "Hidden files are not uploaded, since they may hold secrets." \
            "left-out.txt in the artifact lists them."
        fi
        # The passing runs of a hunt may take gigabytes, and its page links to none of them.
        : >"$RUNS.passed"
        [[ -z $HUNT ]] || grep -slx pass ./2*/.removable | cut -d/ -f1,2 >"$RUNS.passed" || true
        tar -czf "$RUNS.packed/runs.tar.gz" --exclude '*/.*' --exclude-from "$RUNS.passed" .
        # A pack that cannot be made is not to cost the upload of the rest.
        grep -slx violation ./2*/.removable | head -n 10 | while read -r mark; do
          run=$(basename "$(dirname "$mark")")
          "$PROGRAM/bin/testimony" pack "$run" --output "$RUNS.packed/$run.tar.gz"
        done || true
    - name: Keep the evidence
      id: upload
      continue-on-error: true
      if: >-
        (failure() || cancelled() || steps.prepare.outputs.campaign != '')
        && steps.prepare.outputs.runs != ''
      uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
      with:
        name: ${{ steps.prepare.outputs.evidence }}
        path: ${{ steps.prepare.outputs.runs }}.packed
    # Workflows download the artifact by the name above, but another call of the same reusable
    # workflow may have taken it. The suffix is random, since two calls may have equal inputs.
    - name: Keep the evidence under another name
      if: always() && steps.upload.outcome == 'failure'
      uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
      with:
        name: ${{ steps.prepare.outputs.evidence }}-${{ steps.prepare.outputs.suffix }}
        path: ${{ steps.prepare.outputs.runs }}.packed
