//go:build linux

package live_test

import (
	"encoding/csv"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
)

// Two nodes split BANKING77's questions between them, and train the default job on the drafted
// schema. The test counts all bytes that n1 receives, including TLS overhead, from the job's
// submission until n1 serves the release.
func TestDownloadOfBanking77(t *testing.T) {
	tier.Datasets.Require(t)
	dir := tier.DataDir(t)
	all, err := filepath.Abs(filepath.Join(dir, "banking77", "train.csv"))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(strings.NewReader(read(t, all))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	s := newSite(t)
	line := s.foundBehindLine(300)
	write(t, s.path("questions.yaml"), s.choir("data", "schema", "--draft", all, "--label", "category"))
	for i, node := range []string{"n1", "n2"} {
		own := [][]string{rows[0]}
		for k := 1 + i; k < len(rows); k += 2 {
			own = append(own, rows[k])
		}
		var text strings.Builder
		if err := csv.NewWriter(&text).WriteAll(own); err != nil {
			t.Fatal(err)
		}
		write(t, s.path(node+".csv"), text.String())
		s.choir("data", "import", "--config", node+".yaml", "--schema", "questions.yaml", node+".csv")
	}
	line.Set(slowline.Shape{})
	s.submitText("job", "schema: questions.yaml\n")
	said := s.watchJob("job")
	s.n1Serves("job")
	got := line.Traffic()
	t.Logf("%s%.1f MB down, %.1f MB up", said, float64(got.Down)/1e6, float64(got.Up)/1e6)
	if got.Down == 0 || got.Down > 17e6 {
		t.Error("want some download, and at most 17 MB")
	}
}
