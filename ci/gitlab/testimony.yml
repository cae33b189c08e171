# Gate a merge request on a Testimony hunt. In your .gitlab-ci.yml:
#
#   include:
#     - remote: https://raw.githubusercontent.com/OWNER/REPO/main/ci/gitlab/testimony.yml
#   linearizability:
#     extends: .testimony
#     variables:
#       TESTIMONY_REPOSITORY: https://github.com/OWNER/REPO
#       TESTIMONY_SCENARIO: ci/scenario.toml
#
# Extend .testimony-hunt instead for a long hunt that marks each finding as new, ongoing or gone.
#
# The job fails with Testimony's own exit code: 1 violation, 2 a variable is missing or wrong,
# 3 undecided, 4 nothing was tested.
.testimony:
  image: rust:1.100
  variables:
    # The address of the repository that holds Testimony.
    TESTIMONY_REPOSITORY: ""
    # The tag of a release, which is downloaded; or a branch or a commit, which is built.
    TESTIMONY_VERSION: main
    # A scenario file of your repository. Without one, the arguments have to name a system.
    TESTIMONY_SCENARIO: ""
    TESTIMONY_ARGUMENTS: ""
    # Run the scenario as it is written under so many seeds, instead of hunting for ten minutes.
    TESTIMONY_SEEDS: ""
    # Without it every pipeline gets seeds that no earlier one had.
    TESTIMONY_FIRST_SEED: ""
  cache: &testimony-build
    key: testimony-$TESTIMONY_VERSION
    # A red run does not lose the build.
    when: always
    paths:
      - .testimony-bin
  script:
    # What is wrong with the call is said before anything is built, which takes minutes.
    - |
      fail() {
        echo "Testimony: $*" >&2
        exit 2
      }
      # A misspelt variable is an empty one. Testimony would then test the Raft that it brings, and
      # pass for ever.
      named=$TESTIMONY_SCENARIO
      set -f
      for word in $TESTIMONY_ARGUMENTS; do
        case $word in
          --target | --target=* | --bug | --bug=* | --) named=$word ;;
          *) if [ -f "$word" ]; then named=$word; fi ;;
        esac
      done
      set +f
      [ -n "$named" ] || fail "nothing says what to test: give TESTIMONY_SCENARIO a scenario file" \
        "of this repository (\`testimony init\` writes one), or name a system in" \
        "TESTIMONY_ARGUMENTS, such as --target raft"
      [ -z "$TESTIMONY_SCENARIO" ] || [ -f "$TESTIMONY_SCENARIO" ] ||
        fail "there is no file $TESTIMONY_SCENARIO in this repository (TESTIMONY_SCENARIO)"
      # Plain runs have no power losses, so they pass a store that never syncs.
      [ -n "$TESTIMONY_SEEDS" ] || : "${TESTIMONY_HUNT:=10m}"
      # No hunt gets through so many seeds, so each pipeline has new ones.
      [ -z "${TESTIMONY_HUNT:-}" ] || TESTIMONY_SEEDS=1000000000
      [ "$TESTIMONY_SEEDS" -ge 1 ] 2>/dev/null ||
        fail "TESTIMONY_SEEDS is \"$TESTIMONY_SEEDS\": give a number from 1 on"
      [ -n "$TESTIMONY_REPOSITORY${TESTIMONY_RELEASES:-}" ] ||
        fail "nothing says where Testimony comes from: set TESTIMONY_REPOSITORY to the address" \
          "of the repository that holds it"
    # A job that times out uploads nothing, even with `when: always`.
    - |
      # Ignores what it cannot read, which Testimony then refuses in its own words.
      hunt_seconds() {
        printf '%s\n' "$TESTIMONY_HUNT" | tr -d ' ' | awk '{
          while (match($0, /[0-9.]+[a-zA-Z]+/)) {
            span = substr($0, RSTART, RLENGTH)
            $0 = substr($0, RSTART + RLENGTH)
            if (span ~ /[0-9]s/) seconds += span
            if (span ~ /[0-9](m$|min)/) seconds += span * 60
            if (span ~ /[0-9]h/) seconds += span * 3600
            if (span ~ /[0-9]d/) seconds += span * 86400
            if (span ~ /[0-9]w/) seconds += span * 604800
            if (span ~ /[0-9](M|month)/) seconds += span * 2630016
            if (span ~ /[0-9]y/) seconds += span * 31557600
          }
        } END { printf "%.0f", seconds }'
      }
      # BusyBox and macOS cannot read this date, so they do not count a `before_script`.
      begun=$(date -d "${CI_JOB_STARTED_AT:-now}" +%s 2>/dev/null) || begun=$(date +%s)
      require_time() {
        if [ -z "${TESTIMONY_HUNT:-}" ] || [ -z "${CI_JOB_TIMEOUT:-}" ]; then return 0; fi
        left=$((begun + CI_JOB_TIMEOUT - $(date +%s)))
        # The last runs get 90 s to end, and the packs and the upload get as much.
        needed=$(($(hunt_seconds) + 180))
        [ "$needed" -le "$left" ] || fail "a hunt of $TESTIMONY_HUNT needs $needed s with its" \
          "upload, but this job times out in $left s: shorten TESTIMONY_HUNT, or raise the job's" \
          "\`timeout\` and the runner's maximum"
      }
      require_time
    # A branch that has moved is built again. If the repository does not answer, the last build
    # is used.
    - |
      source=$TESTIMONY_REPOSITORY
      release=${TESTIMONY_RELEASES:-$source/releases}/download/$TESTIMONY_VERSION
      # Fails if there is no release for this machine; a damaged one ends the job.
      download() {
        installer=$(curl -fsSL --retry 3 "$release/install.sh") || return 1
        sh -c "$installer" install.sh --version "$TESTIMONY_VERSION" --to .testimony-bin/bin ||
          case $? in 3) return 1 ;; *) exit 4 ;; esac
      }
      tip="$TESTIMONY_VERSION all-features $(git ls-remote "$source" "$TESTIMONY_VERSION")" ||
        tip=$(cat .testimony-bin/built-from 2>/dev/null || true)
      if ! .testimony-bin/bin/testimony --version 2>/dev/null ||
        [ "$(cat .testimony-bin/built-from 2>/dev/null)" != "$tip" ]; then
        rm -rf .testimony-bin .testimony-source
        if ! download; then
          git clone "$source" .testimony-source
          git -C .testimony-source checkout "$TESTIMONY_VERSION"
          (
            cd .testimony-source || exit
            # rust-toolchain.toml would make rustup fetch the newest compiler. That is right only
            # for another image than ours, whose compiler may be too old.
            case ${RUST_VERSION:-} in
              1.100.*) export RUSTUP_TOOLCHAIN="${RUSTUP_TOOLCHAIN:-$RUST_VERSION}" ;;
            esac
            # With all features, like a release.
            cargo install --locked --all-features --root ../.testimony-bin --path harness/cli
          )
        fi
        echo "$tip" >.testimony-bin/built-from
        # The build may have taken the time that the hunt needs.
        require_time
      fi
    # GitLab refuses the whole artifact if it has more than 100 MB, unless its administrator allows
    # more. This is no `after_script`, because a job's own would replace it.
    - |
      # Lists the runs in $aside that did not pass, the violations first. Shrunk runs and those that
      # the JUnit file names lead, so that a frequent finding does not crowd out a rare one.
      failed_runs() (
        cd "$aside" || exit
        ls >.names
        {
          for mark in */.shrunk; do dirname "$mark"; done
          grep -soFf .names ../testimony-runs/junit.xml
          cat .names
        } | awk '!seen[$0]++' >.ranked
        while read -r run; do
          if grep -sqx violation "$run/.removable"; then echo "$run"; fi
        done <.ranked
        while read -r run; do
          if [ -d "$run" ] && ! grep -sqxE 'violation|pass' "$run/.removable"; then echo "$run"; fi
        done <.ranked
      )
      # Moves a file or a folder from $aside into the artifact, if there is room for it.
      take() {
        [ -e "$aside/$1" ] || return 1
        size=$(du -sk "$aside/$1" | cut -f 1)
        [ "$size" -le "$room" ] || return 1
        room=$((room - size))
        mkdir -p "$(dirname "testimony-runs/$1")"
        mv "$aside/$1" "testimony-runs/$1"
      }
      fill_artifact() (
        aside=.testimony-left-out
        rm -rf "$aside"
        mkdir "$aside" || exit
        for folder in testimony-runs/*/; do
          if [ -d "$folder" ] && [ ! -L "${folder%/}" ]; then mv "${folder%/}" "$aside"; fi
        done
        room=$((90000 - $(du -sk testimony-runs | cut -f 1)))
        failed_runs >"$aside/.failed"

        packs=0
        while [ "$packs" -lt 10 ] && read -r run; do
          packs=$((packs + 1))
          .testimony-bin/bin/testimony pack "$aside/$run" --output "$aside/$run.tar.gz" \
            >/dev/null && take "$run.tar.gz"
        done <"$aside/.failed"

        while read -r run; do
          take "$run" && continue
          echo "$run" >>testimony-runs/left-out.txt
          # The hunt's page links to the report.
          take "$run/report.html"
        done <"$aside/.failed"

        # The passing runs of a hunt may take gigabytes, and its page links to none of them.
        [ -z "${TESTIMONY_HUNT:-}" ] || exit 0
        while read -r run; do
          grep -sqx pass "$aside/$run/.removable" || continue
          take "$run" || echo "$run" >>testimony-runs/left-out.txt
        done <"$aside/.names"
      )
    # The arguments are split into words on purpose, and come last: what stands behind `--` is your
    # program.
    - |
      mkdir -p testimony-runs
      first=${TESTIMONY_FIRST_SEED:-$((CI_PIPELINE_IID * TESTIMONY_SEEDS))}
      set -- run --seeds "$first..$((first + TESTIMONY_SEEDS))"
      if [ -n "${TESTIMONY_HUNT:-}" ]; then
        set -- hunt --for "$TESTIMONY_HUNT" --seed "$first" --earlier .testimony-hunts
        # Otherwise an ongoing finding would end every night's hunt, and hide the new ones.
        case "${CI_PIPELINE_SOURCE:-} $TESTIMONY_ARGUMENTS" in
          *--keep-going*) ;;
          schedule*) set -- "$@" --keep-going ;;
        esac
      fi
      code=0
      set -f
      .testimony-bin/bin/testimony "$@" --out testimony-runs --junit testimony-runs/junit.xml \
        ${TESTIMONY_SCENARIO:+"$TESTIMONY_SCENARIO"} $TESTIMONY_ARGUMENTS || code=$?
      set +f
      # A pack that cannot be made changes neither the verdict nor the rest of the artifact.
      if [ "$code" != 0 ] || [ -n "${TESTIMONY_HUNT:-}" ]; then fill_artifact || true; fi
      [ "$code" = 0 ] || exit "$code"
  artifacts:
    when: on_failure
    paths:
      - testimony-runs
    # Hidden files may hold secrets: a node may have copied a `.env` into its data.
    exclude:
      - testimony-runs/**/.*
      - testimony-runs/**/.*/**/*
    reports:
      junit: testimony-runs/junit.xml

.testimony-hunt:
  extends: .testimony
  # A hunt ends by itself. This replaces the project's timeout, which is an hour by default, so it
  # has room for any nightly hunt. A runner's maximum still applies.
  timeout: 24h
  variables:
    # How long to hunt.
    TESTIMONY_HUNT: 10m
  cache:
    - *testimony-build
    # The results of this job's earlier hunts on this branch.
    - key: testimony-hunts-$CI_JOB_NAME_SLUG-$CI_COMMIT_REF_SLUG
      when: always
      paths:
        - .testimony-hunts
  # GitLab runs this after a red hunt too, and before it saves the caches.
  after_script:
    - |
      mkdir -p .testimony-hunts
      for file in testimony-runs/results.json testimony-runs/shard-*.json; do
        [ ! -f "$file" ] || cp "$file" .testimony-hunts/results.json
      done
  artifacts:
    when: always
