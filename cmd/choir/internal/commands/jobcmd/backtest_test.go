package jobcmd

import (
	"strings"
	"testing"

	"choir.example/internal/eval/review"
)

func TestWatchAnnouncesABacktestOnce(t *testing.T) {
	var out strings.Builder
	w := watcher{out: &out, printed: map[[2]uint64]bool{}}
	for range 2 {
		if err := w.print(jobView{Name: "j", State: "running", Notes: []string{review.Backtesting}}); err != nil {
			t.Fatal(err)
		}
	}
	if want := "j: " + review.Backtesting + "\nj: running\n"; out.String() != want {
		t.Errorf("printed %q, want %q", out.String(), want)
	}
}
