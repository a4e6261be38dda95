package node

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// addTable adds a table like the toy's, and returns a function that turns a task into one for it.
func (b *testTrainer) addTable(name string, rows int) func(*choirv1.Task) *choirv1.Task {
	table, err := b.tables.SetSchema(name, nodetest.Schema(b.t))
	if err != nil {
		b.t.Fatal(err)
	}
	storetest.Import(b.t, table, store.Train, nodetest.CSV(rows))
	return func(t *choirv1.Task) *choirv1.Task {
		t.Job.Name, t.Key.Job, t.Job.Schema = name, name, table.Schema().Encode()
		return t
	}
}

func TestAJobFindsItsTable(t *testing.T) {
	b := newTestTrainer(t, "node-01", 5, 0)
	other := b.addTable("other", 8)
	statistics := func() *choirv1.Task {
		return b.task(func(t *choirv1.Task) { t.Kind = choirv1.RoundKind_ROUND_KIND_STATISTICS })
	}
	if toy, other := b.do(statistics()), b.do(other(statistics())); toy.Weight != 5 ||
		other.Weight != 8 {
		t.Errorf("statistics of %d and %d rows, want 5 and 8", toy.Weight, other.Weight)
	}
	b.addTable("third", 1)
	if _, err := b.tables.Drop("other"); err != nil {
		t.Fatal(err)
	}
	_, err := b.work(t.Context(), other(statistics()))
	if why, ok := errors.AsType[*refusal.Error](err); !ok || why.Public != "it has no table other" ||
		!strings.Contains(why.Text, "third, toy") {
		t.Errorf("without the table: %#v", err)
	}
}

// The examples of a dropped table are not those of a new one with the same schema and revision.
func TestANewTableHasNewExamples(t *testing.T) {
	b := newTestTrainer(t, "node-01", 5, 0)
	b.do(b.task(nil))
	if _, err := b.tables.Drop("toy"); err != nil {
		t.Fatal(err)
	}
	b.addTable("toy", 9)
	if u := b.do(b.task(nil)); u.Weight != 9 {
		t.Errorf("it trained on %d rows, want 9", u.Weight)
	}
}

// A customer may be in every table, so epsilon that one has cost is spent for all, and dropping
// that table gives nothing back.
func TestThePolicyCoversAllTables(t *testing.T) {
	b := newPrivateTrainer(t, 300, .5)
	other := b.addTable("other", 300)
	b.policy.Epsilon = 3.5
	b.refuses(other(b.task(nil)), "wants protect: example")
	_, err := b.check(other(b.round(0, 0)))
	b.ok(err)
	for round := range uint64(3) {
		b.do(b.round(round, 0))
	}
	b.refuses(other(b.round(0, 0)), "allows epsilon 3.5, and this would make 4.")
	_, err = b.tables.Drop("toy")
	b.ok(err)
	b.restart()
	b.refuses(other(b.round(0, 0)), "allows epsilon 3.5")
	b.policy.Epsilon = 5
	b.do(other(b.round(0, 0)))
}

// A release of a model that the owner has left out is neither fetched nor asked for again, and is
// no trouble. A saved one is not served.
func TestModelsLimitReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		toy, wanted := nodetest.Model(t, "toy", 1), nodetest.Model(t, "wanted", 2)
		s := newShop(t, 0, toy)
		s.Add(t, toy, 2)
		s.Add(t, wanted, 1)
		n := s.p.follower(s.Publisher, s.dir, "c1")
		n.cfg.Models = "wanted,later"
		n.offers.wants, s.Fetched = n.cfg.serves, 0
		n.loadReleases()
		fedtest.Must(n.client.Poll(t.Context(), &choirv1.PollRequest{}))
		n.offers.take(nil, &choirv1.PollReply{Rollback: true,
			Releases: []*choirv1.ReleaseRef{fedtest.Ref("wanted", 1), fedtest.Ref("toy", 2)}}, 1)
		n.followNext(t.Context())
		n.followNext(t.Context()) // waits in vain
		if used := n.server.InUse(); len(used) != 1 || used[0].Name != "wanted" || s.Fetched != 1 {
			t.Errorf("it serves %v after %d downloads", used, s.Fetched)
		}
		req := n.request(nil)
		if r := req.Report; req.Versions["toy"] != 2 || r.Trouble != "" || len(r.Models) != 1 ||
			!slices.Equal(r.OnlyModels, []string{"wanted", "later"}) || n.ready() != nil {
			t.Errorf("it polls with %v; ready: %v", req, n.ready())
		}
		if _, err := os.Stat(n.releasePath("toy")); err != nil {
			t.Error(err)
		}
		n.cfg.Models = "Wanted"
		nodetest.WantError(t, n.cfg.Validate(), `Models has "Wanted"`)
	})
}

// While rows arrive, the node looks again at a job that wants more a few times a second, not for
// each.
func TestUnfitJobsAreCheckedAtAPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, heard := newTestFederation(t, "test"), &fedtest.PollRecorder{}
		cred := p.Certify("coordinator", "c1")
		task := p.StatisticsTask(cred, "c1")
		task.Job.MinimumExamples = 3
		p.Serve("c1", cred, p.Root, heard.Service(task))
		n := p.node(t.TempDir(), nil, "c1")
		storetest.Fill(t, n.Store(), 0)
		defer started(t, n)()
		time.Sleep(time.Second)
		for i := range 3 {
			storetest.Import(t, n.Store(), store.Train,
				fmt.Sprintf("%s%d,1,red,1,1\n", nodetest.Header, i))
			time.Sleep(20 * time.Millisecond)
		}
		if len(heard.Last().Unfit) != 1 {
			t.Error("it checked after each change")
		}
		time.Sleep(recheckPause)
		if len(heard.Last().Unfit) != 0 {
			t.Error("it missed the last change")
		}
	})
}
