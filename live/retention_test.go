//go:build linux

package live_test

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// A minute after the last round of a large model, each coordinator's disk has only the latest
// models.
func TestPastRoundsLeaveTheDisk(t *testing.T) {
	tier.Scale.Require(t)
	rounds := tier.Size(60) // the models of these rounds alone take 230 MB
	s := federation(t)
	before := map[string]int64{}
	for _, c := range coordinators {
		before[c] = s.blobs(c)
	}
	start, limit := time.Now(), int64(0)
	s.submit("large", map[string]string{
		"rounds": fmt.Sprint(rounds), "architecture": "{name: mlp, hidden: [1000, 950]}",
		"local": "{epochs: 1}", "publish": "none",
	})
	eventually(t, 2*time.Hour, "the job ends", func() error {
		j, err := s.job("large")
		for _, c := range coordinators {
			limit = max(limit, s.blobs(c)-before[c])
		}
		if err == nil && j.State != "finished" {
			err = fmt.Errorf("%s in round %d: %s", j.State, j.Round, j.Reason)
		}
		return err
	})
	t.Logf("%d rounds in %v; %d MB at most on one coordinator", rounds,
		time.Since(start).Round(time.Second), limit>>20)
	eventually(t, tier.Timeout, "past rounds are deleted", func() error {
		for _, c := range coordinators {
			if more := s.blobs(c) - before[c]; more >= 100<<20 {
				return fmt.Errorf("%s holds %d MB more than before the job", c, more>>20)
			}
		}
		return nil
	})
	for _, c := range coordinators {
		t.Logf("%s: %d MB more than before the job", c, (s.blobs(c)-before[c])>>20)
	}
}

// blobs returns the disk space used by a coordinator's models and batches, in bytes. Some files may
// be deleted concurrently.
func (s *site) blobs(coordinator string) (n int64) {
	_ = filepath.WalkDir(s.path(coordinator, "blobs"),
		func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				n += usage(s.t, path)
			}
			return nil
		})
	return n
}
