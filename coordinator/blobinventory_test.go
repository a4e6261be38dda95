package coordinator

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"
)

// released trains a job with one node and returns the release that results from the final
// evaluation.
func (f *testFederation) released() state.Release {
	f.t.Helper()
	node := f.enrol("a")[0]
	f.submit(testJob(f.t, 1))
	at := f.leader()
	for range 3 {
		task := node.poll(at)
		p := node.payload(task, 1000)
		if task.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
			for i := range p.Evaluations {
				p.Evaluations[i] = graded(true)
			}
		}
		node.deliver(at, task, p)
	}
	var rel state.Release
	for _, v := range f.voters {
		s := f.wait(v.Name, "released", func(s *state.State) bool {
			return s.Jobs["job"] != nil && s.Jobs["job"].Ended() && len(s.Releases["toy"]) == 1
		})
		rel = s.Releases["toy"][0]
	}
	if rel.Withheld() != "" {
		f.t.Fatalf("withheld: %s", rel.Withheld())
	}
	return rel
}

// readyz returns a coordinator's /readyz page, which reports whether it is ready and, if not, why.
func readyz(m *testMember) string { return healthPage(m, "/readyz") }

// healthPage fetches a page from a coordinator's health listener, which is in memory in these
// tests.
func healthPage(m *testMember, path string) string {
	var memory fixture.Network
	address := memory.NewAddress()
	l, err := memory.Listen(address)
	if err != nil {
		return err.Error()
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	serving.Go(func() { m.serveHealth(ctx, l) })
	client := http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return memory.Dial(ctx, address)
		}}}
	reply, err := client.Get("http://" + address + path)
	if err != nil {
		return err.Error()
	}
	defer reply.Body.Close()
	b, _ := io.ReadAll(reply.Body) // a truncated body does not read as ready
	return string(b)
}

// The coordinators lose their models one after another, each as soon as the previous one reports
// that it is ready again. No release is lost.
func TestReleaseOutlivesEveryDisk(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		rel := f.released()
		for range 2 {
			for _, v := range f.voters {
				m := f.kill(v.Name)
				if err := os.RemoveAll(filepath.Join(m.cfg.Dir, "blobs")); err != nil {
					t.Fatal(err)
				}
				f.restart(m)
				f.eventually(v.Name+" is ready", func() bool { return readyz(f.member(v.Name)) == "ok\n" })
				for _, x := range rel.Variants {
					if _, err := f.member(v.Name).blobs.ReadLocal(x.Blob); x.Published && err != nil {
						t.Fatalf("%s is ready without %s of the release: %v", v.Name, x.Name, err)
					}
				}
			}
		}
	})
}

// A running coordinator notices a deleted blob immediately and fetches it again. If no coordinator
// has the blob, the readiness check names it until it is restored.
func TestReadinessNamesWhatIsLost(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 2)
		rel := f.released()
		gone := rel.Variants[0].Blob
		for _, v := range f.voters {
			f.eventually(v.Name+" is ready", func() bool { return f.member(v.Name).ready() == nil })
		}
		c1, c2 := f.member("c1"), f.member("c2")
		body, err := c1.blobs.ReadLocal(gone)
		if err != nil {
			t.Fatal(err)
		}
		remove := func(c *testMember) {
			t.Helper()
			c.blobs.DropCache()
			if err := os.Remove(c.blobs.Path(gone)); err != nil {
				t.Fatal(err)
			}
		}
		remove(c1)
		f.eventually("c1 has fetched it again",
			func() bool { return c1.ready() == nil && c1.blobs.Has(gone) })

		// keep c1 from fetching the blob while both copies are deleted
		done, err := c1.blobs.Acquire(t.Context(), gone)
		if err != nil {
			t.Fatal(err)
		}
		remove(c1)
		if err := c1.ready(); err == nil || !strings.Contains(err.Error(), "release 1 of toy") {
			t.Errorf("at once: %v", err)
		}
		remove(c2)
		done()
		for _, c := range []*testMember{c1, c2} {
			f.eventually("the loss is named", func() bool {
				err := c.ready()
				return err != nil && strings.Contains(err.Error(), "release 1 of toy (float32, blob ") &&
					strings.Contains(err.Error(), "no reachable coordinator has a copy")
			})
		}
		if _, err := c2.blobs.Put(body); err != nil { // as if restored from a backup of the directory
			t.Fatal(err)
		}
		f.eventually("both have it again", func() bool { return c1.ready() == nil && c2.ready() == nil })
	})
}
