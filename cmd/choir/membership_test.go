package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/present/runs"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
)

// chain is a federation with three recurring masked jobs. The jobs net and trees share a table.
type chain struct {
	*removal
	parties map[string]*lifeShop
}

var (
	chainJobs = []string{"baskets", "net", "trees"}
	// setJobs need complete fixed sets for a release.
	setJobs = []string{"baskets", "trees"}
)

const chainEvery = 5 * time.Minute

func withChain(t *testing.T, parties int, story func(*chain)) {
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		c := &chain{m, map[string]*lifeShop{"n1": n1}}
		c.write("sales.yaml", `{name: sales, unit: line, label: item, baskets: true, columns: [
  {name: order, group: true}, {name: customer, owner: true, required: true},
  {name: at, kind: time, required: true},
  {name: history, kind: sequence, length: 6, max: 8, of: item, by: customer},
  {name: item, kind: id, required: true, categories: [a, b, c, d, e, f, g, h]}]}`)
		for i := range parties {
			c.join(fmt.Sprint("n", i+1))
		}
		for i, keys := range []string{"schema: sales.yaml",
			"schema: visits.yaml, architecture: {name: mlp, hidden: [2]}, rounds: 6, student_rows: 64",
			"schema: visits.yaml, architecture: {name: trees, depth: 1}, rounds: 3"} {
			c.write("job.yaml", "{name: %s, %s, every: %v, parties: %d, privacy: {updates: masked}}",
				chainJobs[i], keys, chainEvery, parties)
			c.choir("job submit ./job.yaml")
		}
		time.Sleep(time.Minute)
		c.wantNoAlert()
		story(c)
	})
}

func (c *chain) join(name string) {
	if c.parties[name] == nil {
		c.parties[name] = c.machine(name)
	}
	s := c.parties[name]
	c.fill(s)
	c.fillValidation(s)
	text, rng := "order,customer,at,item\n", rand.New(rand.NewPCG(1, uint64(c.rows)))
	for order := range 300 {
		at := time.Now().Add(time.Duration(order-300) * time.Hour).Format(time.RFC3339)
		first := 'a' + 2*rng.IntN(4)
		for item := range 2 {
			text += fmt.Sprintf("o%d,c%d,%s,%c\n", order, order%60, at, first+item)
		}
	}
	c.write("sales.csv", "%s", text)
	c.on(s, true, "rows added", "data import --schema ./sales.yaml ./sales.csv")
}

func (c *chain) leave(name string) {
	c.parties[name].stop()
	c.choir("cluster revoke %s --yes", name)
}

type chainAlert struct {
	Kind, Text string
	Fix        string `json:"cure"`
	Jobs       []string
}

// alerts returns the alerts that are not about model quality.
func (c *chain) alerts() []chainAlert {
	var status struct{ Concerns []chainAlert }
	c.must(json.Unmarshal([]byte(c.choir("status -o json")), &status))
	return slices.DeleteFunc(status.Concerns, func(a chainAlert) bool { return a.Kind == "baseline" })
}

func (c *chain) wantNoAlert() {
	if got := c.alerts(); len(got) > 0 {
		c.failf(ruleWorks, "alerts %+v, want none", got)
	}
}

// wantAlert expects a single alert for all the given jobs.
func (c *chain) wantAlert(kind string, jobs []string, texts ...string) {
	got := c.alerts()
	if len(got) != 1 || got[0].Kind != kind || !slices.Equal(got[0].Jobs, jobs) {
		c.failf(ruleWorks, "alerts %+v, want %q for %v with %q", got, kind, jobs, texts)
	}
	c.says(got[0].Text+" → "+got[0].Fix, texts...)
}

// regroup runs the command, and checks how many regroupings it adds to the log.
func (c *chain) regroup(succeeds bool, jobs int, texts ...string) {
	count := func() int {
		return len(slices.DeleteFunc(c.records(), func(r audit.Record) bool {
			action, ok := r.(*audit.JobControlled)
			return !ok || action.Action != audit.ActionRegroup
		}))
	}
	before := count()
	_, said, ok := c.command("job regroup --all --yes")
	got := count() - before
	if ok != succeeds || got != jobs || strings.Count(said, "cannot be undone") != min(jobs, 1) {
		c.failf(ruleWorks, "success %v and %d regroupings, want %d:\n%s", ok, got, jobs, said)
	}
	c.says(said, texts...)
}

// wantRuns is wantReleases for a federation that then needs no attention.
func (c *chain) wantRuns(nodes string, unchanged ...string) {
	c.wantReleases(nodes, unchanged...)
	c.wantNoAlert()
	c.regroup(true, 0, "no job needs regrouping")
}

// wantReleases checks that every job releases a model that exactly these nodes evaluate, and that
// the jobs on one table use the same sets. The jobs in `unchanged` may keep their release.
func (c *chain) wantReleases(nodes string, unchanged ...string) {
	before := len(c.records())
	time.Sleep(chainEvery + 2*time.Minute)
	cohorts, sets, released := map[string][]string{}, map[string][][]string{}, map[string]bool{}
	for _, record := range c.records()[before:] {
		switch r := record.(type) {
		case *audit.RoundOpened:
			cohorts[r.Job] = r.Cohort
		case *audit.GroupsFixed:
			if r.InSets && cohorts[r.Job] != nil {
				sets[r.Job] = fixedSets(r, cohorts[r.Job])
			}
		case *audit.Released:
			released[r.Job] = true
		}
	}
	for _, job := range chainJobs {
		got := strings.Join(slices.Sorted(slices.Values(slices.Concat(sets[job]...))), " ")
		done := released[job] || slices.Contains(unchanged, job)
		if got != nodes || !done || fmt.Sprint(sets["net"]) != fmt.Sprint(sets["trees"]) {
			c.failf(ruleWorks, "sets %v, releases %v:\n%s", sets, released, c.choir("job show %s", job))
		}
	}
}

// fixedSets returns the members of each fixed set in a round, in sorted order.
func fixedSets(r *audit.GroupsFixed, cohort []string) [][]string {
	sets := r.Members(cohort)
	if !r.Whole {
		groups := sets
		sets = nil
		for g, masks := range r.Sets {
			for _, mask := range masks {
				var set []string
				for i, node := range groups[g] {
					if mask>>i&1 == 1 {
						set = append(set, node)
					}
				}
				sets = append(sets, set)
			}
		}
	}
	return slices.SortedFunc(slices.Values(sets), slices.Compare)
}

// attempts counts the rounds that the jobs of setJobs have opened.
func (c *chain) attempts() (n int) {
	for _, r := range c.records() {
		if r, ok := r.(*audit.RoundOpened); ok && slices.Contains(setJobs, r.Job) {
			n++
		}
	}
	return n
}

func TestMembershipAPartyJoins(t *testing.T) {
	tier.Long.Require(t)
	withChain(t, 6, func(c *chain) {
		c.join("n7")
		c.wantAlert("excluded", setJobs, "node n7: not in any fixed set", "→ run choir job regroup --all")
		c.choir("credential request officer --name eve --out ./eve.csr --context ./eve")
		c.choir("credential create officer --request ./eve.csr --out ./eve.crt %s", lifeRoot)
		c.choir("credential install ./eve.crt --context ./eve --from ./ops")
		c.choir("job approve net --context ./eve")
		c.regroup(true, 3, "jobs baskets, net, trees", "n7", "cancels the approval of job net;")
		c.wantNoAlert()
		c.regroup(true, 0, "no job needs regrouping")
		c.wantRuns("n1 n2 n3 n4 n5 n6 n7")
	})
}

func TestMembershipOneOfFourLeaves(t *testing.T) {
	tier.Long.Require(t)
	withChain(t, 4, func(c *chain) {
		c.leave("n4")
		time.Sleep(chainEvery)
		c.wantAlert("stalled", chainJobs, "node n4: left", "→ run choir job regroup --all")
		c.choir("job regroup net --yes") // as if --all had been interrupted
		c.regroup(true, 2, "jobs baskets, trees", "n4")
		c.wantRuns("n1 n2 n3")
	})
}

func TestMembershipOneOfThreeLeaves(t *testing.T) {
	tier.Costly.Require(t)
	withChain(t, 3, func(c *chain) {
		c.leave("n3")
		time.Sleep(chainEvery)
		c.says(fmt.Sprint(c.alerts()), "cannot help: invite another party", "net cannot start a round")
		c.says(c.choir("job show trees"), "another party")
		c.regroup(false, 0, "invite another party")
		c.join("n4")
		time.Sleep(chainEvery + time.Minute) // a run may have started before n4 had validation rows
		c.wantAlert("stalled", chainJobs, "n3", "n4", "→ run choir job regroup --all")
		c.regroup(true, 3)
		c.wantRuns("n1 n2 n4")
	})
}

func TestMembershipOneLeavesAndOneIsRestored(t *testing.T) {
	tier.Costly.Require(t)
	withChain(t, 4, func(c *chain) {
		c.on(c.parties["n3"], true, "", "data backup ./backup")
		c.parties["n3"].stop()
		c.leave("n4")
		c.on(c.machine("n5"), true, "", "data restore ./backup")
		time.Sleep(chainEvery)
		c.wantAlert("stalled", chainJobs, "n4", "n5", "→ run choir cluster revoke n3")
		c.regroup(false, 0, "choir cluster revoke n3")
		c.choir("cluster revoke n3 --yes")
		c.regroup(true, 3, "(n3, n4): left", "n5")
		c.wantRuns("n1 n2 n5")
	})
}

// A paused job has missed the regrouping for one party when the next one joins.
func TestMembershipAPausedJobCatchesUp(t *testing.T) {
	tier.Costly.Require(t)
	withChain(t, 3, func(c *chain) {
		c.choir("job pause trees")
		c.join("n4")
		c.choir("job regroup net --yes")
		time.Sleep(chainEvery)
		c.join("n5")
		c.regroup(true, 4)
		c.choir("job resume trees")
		c.wantRuns("n1 n2 n3 n4 n5")
	})
}

func TestMembershipAnAbsenceInMidRun(t *testing.T) {
	tier.Costly.Require(t)
	withChain(t, 4, func(c *chain) {
		counted := func() (n uint64) {
			for _, p := range c.status(c.parties["n4"]).Jobs {
				if p.Job == "net" {
					n = uint64(p.Counted)
				}
			}
			return n
		}
		c.parties["n4"].line.Set(slowline.Shape{Up: 256, Down: 1024, RoundTrip: time.Second})
		for before := counted(); counted() == before; {
			time.Sleep(200 * time.Millisecond)
		}
		c.parties["n4"].stop()
		// The slow line decides in which run n4 stops, so the number of the last release varies.
		releases := func() int { return strings.Count(c.choir("job show net"), "  released  ") }
		atStop := releases()
		time.Sleep(2*chainEvery + time.Minute) // the absence delays the runs by some seconds
		if got := releases() - atStop; got < 2 {
			c.failf(ruleWorks, "%d releases of the network in two periods of absence", got)
		}
		c.wantAlert("stalled", chainJobs, "missed a run of job net → start n4")
		c.regroup(false, 0, "start n4")
		before := c.attempts()
		c.shops = shops(c.parties["n1"], c.parties["n2"], c.parties["n3"])
		c.skip(5)
		time.Sleep(2 * time.Minute)
		c.wantAlert("stalled", chainJobs, "→ start n4")
		if got := c.attempts() - before; got > 0 {
			c.failf(ruleWorks, "%d attempts during the absence", got)
		}
		c.parties["n4"].line.Set(slowline.Shape{})
		c.switchOn(c.parties["n4"])
		c.wantRuns("n1 n2 n3 n4", "baskets") // the same rows give the same model
	})
}

func TestMembershipRegroupingWithoutAnOfflineMember(t *testing.T) {
	tier.Costly.Require(t)
	withChain(t, 4, func(c *chain) {
		c.parties["n1"].stop()
		time.Sleep(2 * time.Minute)
		c.join("n5")
		c.regroup(false, 0, "add --even-if-offline")
		c.choir("job regroup --all --even-if-offline --yes")
		c.wantReleases("n2 n3 n4 n5")
		c.wantAlert("silent", chainJobs, "node n1: offline", "missed a run")
		c.regroup(true, 0, "no job needs regrouping")
	})
}

func TestMembershipARunThatCannotBeEvaluatedWaitsForItsRetry(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		for _, s := range shops(n1, m.machine("n2"), m.machine("n3")) {
			m.fill(s)
			m.fillValidation(s)
		}
		m.choir("job submit %s", m.write("job.yaml", "{name: j, schema: visits.yaml, every: 3m,\n"+
			"  rounds: 200, stop_early: {patience: 3}, architecture: {name: logistic},\n"+
			"  privacy: {updates: masked}}"))
		time.Sleep(time.Minute)
		m.on(n1, true, "", "data drop visits --yes")
		m.fill(n1)
		time.Sleep(4 * time.Minute)
		last := func() string { return m.choir("job show j --runs 1 -o json") }
		m.says(last(), `"trained_rounds":3,`, `"outcome":"failed"`, "n1 sent no evaluation")
		m.fillValidation(n1)
		time.Sleep(4 * time.Minute)
		if strings.Contains(last(), `"outcome":"failed"`) {
			m.failf(ruleWorks, "the job does not recover:\n%s", m.choir("job show j"))
		}
	})
}

func TestMembershipStalePinsRaiseOneSteadyAlert(t *testing.T) {
	tier.Costly.Require(t)
	withChain(t, 3, func(c *chain) {
		n1, n2, n3 := c.parties["n1"], c.parties["n2"], c.parties["n3"]
		c.write("peers", "%s", n1.fingerprint+n2.fingerprint+n3.fingerprint)
		for _, s := range shops(n1, n2) {
			c.write(s.name+".yaml", "name: %[1]s\ndir: %[1]s\npolicy: {peers: peers}\n", s.name)
			c.fill(s)
		}
		c.on(n3, true, "", "data backup ./backup")
		c.leave("n3")
		n4 := c.machine("n4")
		c.on(n4, true, "", "data restore ./backup")
		time.Sleep(chainEvery)
		c.regroup(true, 3)
		time.Sleep(time.Minute)
		for range 40 {
			c.wantAlert("stalled", chainJobs, "pinned each other → ask the owners to correct their peers files")
			time.Sleep(15 * time.Second)
		}
		c.write("peers", "%s", n1.fingerprint+n2.fingerprint+n4.fingerprint)
		time.Sleep(2 * chainEvery)
		c.wantNoAlert()
	})
}

// With four parties, each still has enough pinned peers, so the restored one takes part at once.
func TestMembershipStalePinsDoNotStopALargerSet(t *testing.T) {
	tier.Costly.Require(t)
	withChain(t, 4, func(c *chain) {
		n1, n2, n3, n4 := c.parties["n1"], c.parties["n2"], c.parties["n3"], c.parties["n4"]
		c.write("peers", "%s", n1.fingerprint+n2.fingerprint+n3.fingerprint+n4.fingerprint)
		for _, s := range shops(n1, n2, n3) {
			c.write(s.name+".yaml", "name: %[1]s\ndir: %[1]s\npolicy: {peers: peers}\n", s.name)
			c.fill(s)
		}
		c.on(n4, true, "", "data backup ./backup")
		c.leave("n4")
		c.on(c.machine("n5"), true, "", "data restore ./backup")
		time.Sleep(chainEvery)
		c.regroup(true, 3)
		c.wantRuns("n1 n2 n3 n5", "baskets") // the same rows give the same model
	})
}

func TestRunsOfMaskedJobsAndRecommendersHaveMetricsAndCharts(t *testing.T) {
	tier.Costly.Require(t)
	withChain(t, 3, func(c *chain) {
		time.Sleep(2 * chainEvery)
		for _, job := range chainJobs {
			var shown struct{ Runs []runs.Run }
			c.must(json.Unmarshal([]byte(c.choir("job show %s -o json", job)), &shown))
			for _, r := range shown.Runs {
				if r.Result == nil || r.Parties != 3 {
					c.failf(ruleWorks, "run %d lacks its result:\n%s", r.Number, c.choir("job show %s", job))
				}
			}
			c.says(c.console("/jobs/"+job), "Run 3", ">the run's model</text>", ">baseline</text>")
		}
	})
}

// A new network waits for one complete set's statistics. A newcomer is no reason to regroup.
func TestMembershipANewNetworkWaitsOnlyForAbsentMembers(t *testing.T) {
	tier.Costly.Require(t)
	withChain(t, 4, func(c *chain) {
		for _, job := range chainJobs {
			c.choir("job stop %s", job)
		}
		c.join("n5")
		c.parties["n4"].stop()
		time.Sleep(2 * time.Minute)
		c.choir("job submit %s", c.write("job.yaml",
			"{name: second, schema: visits.yaml, architecture: {name: logistic}, rounds: 2}"))
		time.Sleep(chainEvery)
		c.wantAlert("stalled", []string{"second"}, "start n4", "training continues automatically")
		c.switchOn(c.parties["n4"])
		time.Sleep(chainEvery)
		c.says(c.choir("job show second"), "published as release 1")
	})
}
