package coordinator

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// All blobs are read at startup and once a day after that. A new blob is first read a day after it
// arrives.
func TestRotaReadsEachBlobOnceADay(t *testing.T) {
	a, b := state.Digest{1}, state.Digest{2}
	start := time.Date(2026, 12, 19, 0, 0, 0, 0, time.UTC)
	var r readTimes
	for _, step := range []struct {
		hours int
		live  []state.Digest
		want  []state.Digest
	}{
		{0, []state.Digest{a}, []state.Digest{a}},
		{1, []state.Digest{a, b}, nil},
		{24, []state.Digest{a, b}, []state.Digest{a}},
		{25, []state.Digest{a, b}, []state.Digest{b}},
		{-100, []state.Digest{b}, []state.Digest{b}}, // the clock was wrong
		{-90, []state.Digest{b}, nil},
	} {
		if got := r.due(step.live, start.Add(time.Duration(step.hours)*time.Hour)); !slices.Equal(got,
			step.want) {
			t.Errorf("after %d hours: %v, want %v", step.hours, got, step.want)
		}
	}
}

// A release that is corrupted on disk is detected in the background, reported and fetched again.
func TestDamagedReleaseIsFoundAndRepaired(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		rel := f.released()
		id := rel.Variants[0].Blob
		f.eventually("c1 is ready", func() bool { return readyz(f.member("c1")) == "ok\n" })
		m := f.kill("c1")
		path := m.blobs.Path(id)
		sealed, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		sealed[len(sealed)/2] ^= 1
		if err := os.WriteFile(path, sealed, 0o600); err != nil {
			t.Fatal(err)
		}
		f.restart(m)
		f.eventually("it is told of", func() bool {
			body := readyz(f.member("c1"))
			return strings.HasPrefix(body, "ok\n") && strings.Contains(body,
				"found on disk since startup: 1,") && strings.Contains(body, "release 1 of toy (float32, ")
		})
		f.eventually("it is repaired", func() bool { // the damage is reported before it is repaired
			_, err := f.member("c1").blobs.ReadLocal(id)
			return err == nil
		})
		reply, err := f.operatorsAt("c2").GetStatus(f.ctx(), &choirv1.StatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range reply.Replicas {
			if strings.Contains(r.Trouble, "release 1 of toy") != (r.Name == "c1") {
				t.Errorf("%s: %q", r.Name, r.Trouble)
			}
		}
	})
}
