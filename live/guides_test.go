//go:build linux

package live_test

import (
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// machinesShell defines shell functions that act out a guide for several machines.
//
// `on NAME` changes to a machine, which has its own home directory. Only the files that match $sent
// travel between machines. `choir` runs servers in the background, and waits for their start.
const machinesShell = `site=$PWD machine=setup
declare -A dirs pids
mkdir post
on() {
  for file in $sent; do [ ! -e "$file" ] || cp -a "$file" "$site/post"; done
  dirs[$machine]=$PWD machine=$1
  export HOME=$site/machines/$1
  unset CHOIR_CONTEXT
  mkdir -p "$HOME" && cd "${dirs[$1]:-$HOME}"
  for file in $(ls "$site/post"); do [ -e "$file" ] || cp -a "$site/post/$file" .; done
}
choir() {
  case $* in
  *--dry-run) command choir "$@" ;;
  up* | join* | coordinator*)
    : > ~/log
    (exec choir "$@" >> ~/log 2>&1) &
    pids[$machine]=$!
    until [ $1 = coordinator ] || grep -Eq 'until you press Ctrl-C|waiting for their' ~/log; do
      kill -0 $! || { cat ~/log; exit 1; }
      sleep .1
    done
    cat ~/log ;;
  *) command choir "$@" ;;
  esac
}
stop() { kill ${pids[$1]}; wait ${pids[$1]}; }
await() { until "${@:2}" 2>&1 | grep -E "$1"; do sleep .2; done; }
choir data generate orders
for shop in north south west; do head -n 1501 orders/$shop.csv > $shop.csv; done
`

var machineComment = regexp.MustCompile(`(?m)^# (?:On|At) (?:the )?(\w+).*$`)

// followOnMachines runs a guide's commands between two scripts, and checks the output that it
// quotes. adapt rewrites each block.
func followOnMachines(t *testing.T, page, before, after string, adapt func(string) string) {
	steps := stepsOf(t, read(t, "../docs/how-to/"+page+".md"))
	blocks := []string{machinesShell + before}
	for _, step := range steps {
		block := strings.ReplaceAll(adapt(step.commands), "hq.example:7100", "127.0.0.1:7101")
		blocks = append(blocks, machineComment.ReplaceAllString(block, "on $1"))
	}
	printed := endOfBlock.Split(newSite(t).typeIn(t, page, append(blocks, after)), -1)[1:]
	for i, step := range steps {
		if line := missingLine(step.quoted, printed[i], nil); line != "" {
			t.Errorf("the page quotes %q, but\n%sprints\n%s", line, step.commands, printed[i])
		}
	}
}

// repeatFor repeats a block that is written for the first name, once for each name.
func repeatFor(block string, names ...string) (all string) {
	for _, name := range names {
		all += strings.ReplaceAll(block, names[0], name)
	}
	return all
}

// Three parties that pin each other get a masked model and a verdict. No export leaves its machine.
func TestPartiesGuide(t *testing.T) {
	tier.Guides.Require(t)
	const before = `sent='north.yaml south.yaml west.yaml *.invite *.pin'
for party in north south west; do on $party; mv "$site/$party.csv" orders.csv; done`
	const after = `grep -q 'confidence interval' compare-west-returns.html
on organiser
choir job show returns --rounds | grep '3 of 3 survived'
await 'returns .*AUC' choir status --check`
	followOnMachines(t, "parties", before, after, func(block string) string {
		if !strings.Contains(block, "At each party") {
			return block
		}
		return repeatFor(strings.NewReplacer("each party", "north", "choir node compare",
			"await 'serving release 1' cat ~/log\nchoir node compare").Replace(block),
			"north", "south", "west")
	})
}

// After the laptop is gone, a node can restart, and all four shops train with all their rows.
func TestGrowGuide(t *testing.T) {
	tier.Guides.Require(t)
	const before = `sent='*.invite *.move *.token office-context'
(umask 077; echo 'a long enough secret' > secret)
on east; cp "$site/orders/day2/west.csv" east.csv
on west; mv "$site/west.csv" .
on laptop; mv "$site"/{north,south}.csv .
choir try north.csv south.csv --label returned --open "$site/orders/open-orders.csv" --out chain`
	const after = `on east; stop east; choir join east.invite east.csv
on north; choir data list -o json | grep '"rows":1500'
on office; export CHOIR_CONTEXT=$PWD/office-context
for node in east north-2 south-2 west; do await "^$node +present" choir cluster nodes; done
await resting choir job list
choir job continue returned
await 'evaluate +closed +4 +4' choir job show returned --rounds`
	const secret = ` --passphrase-file "$site/secret"`
	server := regexp.MustCompile(`"c(\d)\.example:7100", listen: ":7100"`)
	followOnMachines(t, "grow", before, after, func(block string) string {
		switch {
		case strings.Contains(block, "for south"):
			return repeatFor(strings.NewReplacer("--node north", "--node north --yes"+secret,
				"north.move", "north.move"+secret).Replace(block), "north", "south")
		case strings.Contains(block, "for c3 and c4"):
			block += "await '^c2 .*alive' choir cluster status\n"
			return server.ReplaceAllString(repeatFor(block, "c2", "c3", "c4"), `"127.0.0.1:710$1"`)
		}
		return strings.Replace(block, "export CHOIR_CONTEXT",
			`stop laptop; rm -r "$site/machines/laptop"; export CHOIR_CONTEXT`, 1)
	})
}
