package node

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// A release of a model that the node owner has excluded is not fetched or requested again, and
// raises no alert. A saved release of that model is not served.
func TestModelsLimitReleases(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		toy, wanted := nodetest.Model(t, "toy", 1), nodetest.Model(t, "wanted", 2)
		s := newShop(t, 0, toy)
		s.Add(t, toy, 2)
		s.Add(t, wanted, 1)
		n := s.p.node(s.dir, func(c *Config, _ *Deps) {
			c.Variant, c.InProcess, c.Models = "float32", true, "wanted,later"
		}, "c1")
		s.Fetched = 0
		n.releases.LoadSaved()
		fedtest.Must(n.client.Poll(t.Context(), &choirv1.PollRequest{}))
		n.releases.HandlePollReply(nil, &choirv1.PollReply{Rollback: true,
			Releases: []*choirv1.ReleaseRef{fedtest.Ref("wanted", 1), fedtest.Ref("toy", 2)}})
		defer n.releases.Start(t.Context())()
		time.Sleep(time.Hour)
		if used := n.server.InUse(); len(used) != 1 || used[0].Name != "wanted" || s.Fetched != 1 {
			t.Errorf("it serves %v after %d downloads", used, s.Fetched)
		}
		req := n.pollRequest(nil)
		if r := req.Report; req.Versions["toy"] != 2 || r.Trouble != "" || len(r.Models) != 1 ||
			!slices.Equal(r.OnlyModels, []string{"wanted", "later"}) || n.ready() != nil {
			t.Errorf("it polls with %v; ready: %v", req, n.ready())
		}
		if _, err := os.Stat(releaseFile(n)); err != nil {
			t.Error(err)
		}
		n.cfg.Models = "Wanted"
		nodetest.WantError(t, n.cfg.Validate(), `Models contains "Wanted"`)
	})
}

// While rows are arriving, the node rechecks a job that needs more rows a few times per second,
// rather than for each row.
func TestUnfitJobsAreCheckedAtAPace(t *testing.T) {
	t.Parallel()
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
		time.Sleep(250 * time.Millisecond)
		if len(heard.Last().Unfit) != 0 {
			t.Error("it missed the last change")
		}
	})
}
