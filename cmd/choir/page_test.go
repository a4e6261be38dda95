package main

import (
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"

	"github.com/chromedp/chromedp"
)

// The pages of an experiment and of a sweep fit a phone's screen, follow its light or dark mode,
// and start with the accuracy.
func TestPagesInABrowser(t *testing.T) {
	tier.Programs.Require(t)
	dir := t.TempDir()
	if out, errs, code := choir(t, "simulate", "run", "quick", "--out",
		filepath.Join(dir, "run")); code != exitOK {
		t.Fatalf("%s%s", out, errs)
	}
	if out, errs, code := choir(t, "simulate", "sweep", "quick", "--grid",
		"local.learning_rate=0.03,0.1", "--grid", "strategy.server_rate=0.5,1", "--seeds", "0-2", "--out",
		filepath.Join(dir, "sweep")); code != exitOK {
		t.Fatalf("%s%s", out, errs)
	}
	b := openTab(t)
	for page, want := range map[string][]string{
		"run": {"20 nodes trained a federated model for 20 rounds", "accuracy 0.880",
			"AUC (0.5 is guessing, 1 is perfect) 0.9",
			"Always predicting “Revenue: no” gives an accuracy of about 0.845"},
		"sweep": {"12 runs",
			"is the accuracy of the best setup: quick learning_rate=0.03 server_rate=1"},
	} {
		b.do(chromedp.Navigate("file://" + filepath.Join(dir, page, "report.html")))
		text := b.text()
		for _, words := range want {
			if !strings.Contains(strings.ReplaceAll(text, "\u00a0", " "), words) {
				t.Errorf("%s: %q is not on the page: %.1200s", page, words, text)
			}
		}
		b.see("experiment-" + page)
		b.shape(looks[0])
	}
}
