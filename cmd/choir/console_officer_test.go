package main

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"choir.example/internal/consolepages"
	"choir.example/internal/data/samples"
	"choir.example/internal/state"
	"choir.example/internal/testutil/audittest"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// unruly is a text that, unless escaped, would run a script, reverse the text direction and widen
// the page.
var unruly = hostile + "\u202e" + strings.Repeat("wide", 30)

// testOfficersPages opens the officer's page and the report in a browser. The node "stranger" never
// connects, so its confirmation remains outstanding.
func testOfficersPages(t *testing.T, s *consoleSite) {
	browserPath(t)
	olga := s.contextOf(t, seal.RoleOfficer, "olga")
	mustChoir := func(args ...string) {
		t.Helper()
		if _, errs, code := choir(t, args...); code != exitOK {
			t.Fatalf("choir %q: %s", args, errs)
		}
	}
	mustChoir("cluster", "policy", "--officer", "required", "--epsilon", "8", "--context", olga)
	mustChoir("privacy", "erase", "--owner", "u247", "--nodes", "stranger", "--reason", unruly,
		"--context", olga)
	mustChoir("model", "recall", "purchase", "--version", "1", "--reason", unruly, "--wait", "0s",
		"--yes", "--context", olga)
	s.submitUnapproved(t)
	dir := t.TempDir()
	report, long := filepath.Join(dir, "report.html"), filepath.Join(dir, "long.html")
	mustChoir("audit", "report", "--out", report, "--context", olga)
	bundle, root := audittest.Generate(t,
		audittest.Config{Nodes: 3, Jobs: 1, Rounds: 4200, RoundsPerDay: 50, Window: 30})
	if err := os.WriteFile(long+".bundle", bundle.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	mustChoir("audit", "report", "--out", long, "--bundle", long+".bundle", "--root", root)
	years := httptest.NewServer(consolepages.New("a", spentIn(t, bundle), slog.New(slog.DiscardHandler)))
	t.Cleanup(years.Close)

	b := openTab(t)
	b.do(chromedp.Navigate(openConsole(t, olga)),
		chromedp.Click(chromedp.Search(`//nav/a[.="Officer"]`)),
		chromedp.Click(chromedp.Search(`//summary[.="Terms"]`)))
	shown := []string{"Purpose " + hostile + "[U+202E]wide", "erase a customer: " + hostile,
		"recall release 1 of purchase: " + hostile, "stranger (no response yet)"}
	b.read("officer", "Officer", append(shown, "second has no officer's approval",
		"unmasked")...)
	b.see("officer")
	b.do(chromedp.Navigate(years.URL + "/officer"))
	b.read("officer-years", "Officer", "shop-0002", ": up to ", "If a customer returns")
	b.do(chromedp.Click(chromedp.Search(`//td/a[.="shop-0000"]`)))
	b.read("periods", "Epsilon spent by shop-0000", "Maximum spent", "2026-")
	b.do(chromedp.Navigate("file://" + report))
	b.read("report", "Privacy report: shop", append(shown, "If a customer returns")...)
	b.do(chromedp.Navigate("file://" + long))
	b.read("long-report", "Privacy report: shop", "summarises the job's 4201 attempts", "other days")
}

func (s *consoleSite) submitUnapproved(t *testing.T) {
	t.Helper()
	schema, _, _, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	spec := federation.PurchaseJob(schema, 3, 4, 0)
	spec.Name, spec.Model, spec.Purpose = "second", "second", unruly
	_, err = s.Operator().SubmitJob(t.Context(), &choirv1.SubmitJobRequest{Spec: spec})
	if err != nil {
		t.Fatal(err)
	}
}

// read waits for a heading. It then checks that the page contains the given texts, escapes all user
// input, and fits both a wide and a narrow window.
func (b *tab) read(page, heading string, texts ...string) {
	b.Helper()
	b.do(chromedp.WaitVisible(chromedp.Search(`//h1[normalize-space(text())="` + heading + `"]`)))
	b.shape(looks[0])
	text := b.text()
	for _, want := range texts {
		if !strings.Contains(text, want) {
			b.Errorf("%s: %q is not on the page: %.5000s", page, want, text)
		}
	}
	scripts := get(b, chromedp.Evaluate[int64](`document.scripts.length`))
	if scripts > 0 || get(b, chromedp.Title()) == "taken" || strings.Contains(text, "\u202e") {
		b.Errorf("%s: a person's text has become a script, or turns its line round", page)
	}
	for _, l := range looks {
		if l.scheme == "light" {
			b.fit(page, l)
		}
	}
}

// madeUp is a synthetic data source for the console that contains only nodes and their ledger.
type madeUp struct{ state *state.State }

func (m madeUp) State(context.Context) (*state.State, error) { return m.state, nil }
func (madeUp) Cluster(context.Context) (consolepages.Cluster, error) {
	return consolepages.Cluster{}, nil
}
func (madeUp) Present(context.Context) map[string]bool { return nil }

// spentIn returns a data source with the privacy spending recorded in an audit bundle.
func spentIn(t *testing.T, bundle *audit.Bundle) madeUp {
	s := state.New()
	s.Nodes = map[string]state.Node{}
	for _, raw := range bundle.Records {
		record, err := audit.Decode(raw)
		if err != nil {
			t.Fatal(err)
		}
		if r, ok := record.(*audit.Enrolled); ok {
			s.Nodes[r.Node] = state.Node{}
		}
		s.Ledger.Read(record)
	}
	return madeUp{s}
}
