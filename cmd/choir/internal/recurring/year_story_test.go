package recurring

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/commands/clustercmd"
	"choir.example/cmd/choir/internal/commands/jobcmd"
	"choir.example/cmd/choir/internal/commands/modelcmd"
	"choir.example/cmd/choir/internal/commands/statuscmd"
	"choir.example/cmd/choir/internal/workflow/replay"
	"choir.example/internal/testutil/testseed"
	"choir.example/node/store"
	"choir.example/privacy/seal"

	"github.com/alecthomas/kong"
)

// A story is an end-to-end test for a scenario that does not fit into TestAYear. It runs a small
// job on a separate fleet, using the real commands.
type story struct {
	*replay.Fleet
	t        *testing.T
	rng      *rand.Rand
	contexts map[seal.Role]string // context directory of each role
}

// linearJob holds the settings of a job that learns a story's fares in two rounds.
const linearJob = "rounds: 2\narchitecture: {name: linear}\n" +
	"local: {epochs: 20, learning_rate: 0.05}\n"

// tell starts the given number of shops, with trips at a base fare of 22, and a job with the given
// extra keys. It calls plot once the shops serve the first release.
func tell(t *testing.T, nodes int, schema, keys string, plot func(*story)) {
	synctest.Test(t, func(t *testing.T) {
		beginYear()
		var names []string
		for i := range nodes {
			names = append(names, fmt.Sprint("shop-", i+1))
		}
		if !strings.Contains(keys, "architecture:") {
			keys = linearJob + keys
		}
		parsed, job := readJob(t, schema, keys)
		f, err := replay.StartFleet(testseed.Context(t), parsed, names, yearConfig(t, job))
		must(t, err)
		defer func() { must(t, f.Close()) }()
		s := &story{f, t, rand.New(rand.NewPCG(1+testseed.Of(t), 2)), map[seal.Role]string{}}
		s.admit(seal.RoleOperator)
		s.admit(seal.RoleOfficer)
		s.sell("car", 22)
		first, err := s.Submit(t.Context())
		must(t, err)
		if first.Release == 0 {
			t.Fatalf("the first run released nothing: %s", first.Reason)
		}
		plot(s)
	})
}

// admit writes a user's context. Commands do not use the fleet's clock, so admit must be called
// before the first night.
func (s *story) admit(role seal.Role) {
	credential, err := s.Credential(role, string(role))
	must(s.t, err)
	dir := s.t.TempDir()
	must(s.t, client.Save(dir, client.ContextFile{Cluster: "replay", Root: s.Fingerprint(),
		Addresses: s.Addresses()}, seal.LineageFrom(s.Root())))
	must(s.t, client.SaveCredential(dir, role, credential))
	s.contexts[role] = dir
}

// choir runs a command in the given role and returns its output.
func (s *story) choir(as seal.Role, args ...string) string {
	s.t.Helper()
	var commands struct {
		Cluster clustercmd.Command `cmd:""`
		Job     jobcmd.Command     `cmd:""`
		Model   modelcmd.Command   `cmd:""`
		Status  statuscmd.Command  `cmd:""`
	}
	parser, err := kong.New(&commands)
	must(s.t, err)
	command, err := parser.Parse(append(args, "--context", s.contexts[as]))
	must(s.t, err)
	command.BindTo(s.t.Context(), (*context.Context)(nil))
	var out, talk strings.Builder
	err = command.Run(&cli.Terminal{Out: &out, Err: &talk, Dial: s.Network.Dialer(string(as))})
	if err != nil {
		s.t.Fatalf("choir %s: %v\n%s", strings.Join(args, " "), err, &talk)
	}
	return out.String()
}

// storyTrips is the number of trips that a shop sells at once. It is large enough to always include
// some validation rows.
const storyTrips = 200

// sell imports trips on each running node. A fare is the base fare plus 1 per km plus noise.
func (s *story) sell(vehicle string, base float64) {
	for at, m := range s.Members {
		if !m.Offline() {
			s.sellAt(at, vehicle, base, 1)
		}
	}
}

// sellAt is like sell but for one node. See rowsOf for the meaning of unit.
func (s *story) sellAt(at int, vehicle string, base, unit float64) {
	s.sellSome(at, storyTrips, vehicle, base, unit)
}

func (s *story) sellSome(at, n int, vehicle string, base, unit float64) {
	trips := make([]trip, n)
	for i := range trips {
		km := 1 + 9*s.rng.Float64()
		trips[i] = trip{id: fmt.Sprint(s.rng.Uint64()), vehicle: vehicle, km: km,
			fare: base + km + s.rng.NormFloat64()}
	}
	must(s.t, s.Import(s.t.Context(), at, trips[0].id, rowsOf(trips, unit)))
}

// rows returns the number of rows in a split across all running nodes.
func (s *story) rows(part store.Part) (n int) {
	for _, m := range s.Members {
		if !m.Offline() {
			n += s.Node(m.Name).Tables().List()[0].Rows[part]
		}
	}
	return n
}

// closeShops stops nodes permanently.
func (s *story) closeShops(names ...string) {
	for _, m := range s.Members {
		if slices.Contains(names, m.Name) {
			s.switchTo(m, true)
		}
	}
	time.Sleep(time.Second) // until the coordinator has noticed
}

// pass advances the simulation by one night.
func (s *story) pass() replay.Activity {
	s.t.Helper()
	n, err := s.NextDay(s.t.Context())
	must(s.t, err)
	if testing.Verbose() && n.Rounds > 0 {
		s.t.Logf("%d rounds, release %d: %s", n.Rounds, n.Release, n.Reason)
	}
	return n
}

// says checks that a command's output contains text.
func (s *story) says(output, text string) {
	s.t.Helper()
	if !strings.Contains(output, text) {
		s.t.Errorf("want %q in:\n%s", text, output)
	}
}
