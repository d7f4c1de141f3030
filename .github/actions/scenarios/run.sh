#!/usr/bin/env bash
# Runs the scenarios for action.yml, collects the results in a new directory, and exits
# with the status of scenario:run or scenario:explore.
set -euo pipefail

fail() {
	echo "::error title=etcdrill::$1"
	exit 2
}
[ -n "$INPUT_SCENARIOS" ] || fail "the input scenarios is empty; name a directory of scenario files"
[[ $INPUT_SUDO =~ ^(true|false)$ ]] || fail "the input sudo must be true or false"
[[ ${INPUT_STRICT:=false} =~ ^(true|false)$ ]] || fail "the input strict must be true or false"
# These three go into the outputs, which have one line each.
[[ $INPUT_LAB =~ ^[a-z]*$ ]] || fail "the input lab must be embedded or container"
[[ $INPUT_SHARD =~ ^[0-9]+/[0-9]+$ ]] || fail "the input shard must be I/N, such as 2/4"
[[ $INPUT_ARTIFACT =~ ^[A-Za-z0-9._-]*$ ]] || fail "the input artifact may contain only letters, digits, dots, hyphens and underscores"

work=$(mktemp -d "$RUNNER_TEMP/etcdrill.XXXXXX")
results=$work/results
mkdir "$results"
{
	echo "results=$results"
	echo "junit=$results/junit.xml"
	echo "artifact=${INPUT_ARTIFACT:+$INPUT_ARTIFACT-${INPUT_LAB:-embedded}-${INPUT_SHARD/\//-of-}}"
} >>"$GITHUB_OUTPUT"

etcdrill=$INPUT_ETCDRILL
if [ -z "$etcdrill" ]; then
	command -v go >/dev/null || fail "Go is not installed; add actions/setup-go before this step, or set the input etcdrill"
	echo "::group::Build etcdrill"
	CGO_ENABLED=0 GOTOOLCHAIN=auto GOWORK=off go -C "$GITHUB_ACTION_PATH/../../.." build -buildvcs=false -o "$work/etcdrill" ./cmd/etcdrill
	echo "::endgroup::"
	PATH=$work:$PATH etcdrill=etcdrill # the commands in the reports then work on any machine
fi

as=()
if [ "$INPUT_SUDO" = true ] && [ "$(id -u)" != 0 ]; then
	# sudo-rs ignores --preserve-env without a list of names.
	as=(sudo --non-interactive "--preserve-env=$(compgen -e | grep -vxE 'HOME|PATH|_' | paste -sd,)" --set-home env "PATH=$PATH")
fi
strict=()
[ "$INPUT_STRICT" = false ] || [ -n "${INPUT_EXPLORE:-}" ] || strict=(-strict) # only scenario:run has it

rm -f .etcdrill/runs/index*.html # of an earlier step
earlier=$(printf '%s\n' .etcdrill/runs/*)
command=(scenario:run "$INPUT_SCENARIOS")
if [ -n "${INPUT_EXPLORE:-}" ]; then
	# The findings go beside the runs, so that the links of the grid also work in the artifact.
	command=(scenario:explore "$INPUT_SCENARIOS" "-budget=$INPUT_EXPLORE" "-out=.etcdrill/runs/findings-${work##*.}")
fi
status=0
"${as[@]}" "$etcdrill" "${command[@]}" ${INPUT_INVENTORY:+"-inventory=$INPUT_INVENTORY"} \
	${INPUT_LAB:+"-lab=$INPUT_LAB"} "-shard=$INPUT_SHARD" "-seed=$INPUT_SEED" "${strict[@]}" \
	"-junit=$results/junit.xml" "-markdown=$results/summary.md" 2>&1 | tee "$work/log" || status=$?

if [ ${#as[@]} -gt 0 ]; then
	"${as[@]}" chown -R "$(id -u):$(id -g)" "$results"
	[ ! -d .etcdrill ] || "${as[@]}" chown -R --from=root "$(id -u):$(id -g)" .etcdrill
fi
# Earlier runs are not to be published.
for run in .etcdrill/runs/*; do
	if [ -e "$run" ] && [ ! -L "$run" ] && ! grep -qxF "$run" <<<"$earlier"; then
		cp -R "$run" "$results/"
	fi
done

if [ -f "$results/summary.md" ]; then
	cat "$results/summary.md"
else
	printf '### etcdrill: no scenario was run\n\n'
	tail -n 40 "$work/log" | sed 's/^/    /'
fi >>"$GITHUB_STEP_SUMMARY"
exit "$status"
