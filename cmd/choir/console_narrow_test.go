package main

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/auditreport"
	"choir.example/internal/consolepages"
	"choir.example/internal/testutil/tier"

	"github.com/chromedp/chromedp"
)

// No console page and no privacy report scrolls horizontally on a phone, either as a whole or in
// any element, whether there are few nodes or many.
func TestPagesFitATelephone(t *testing.T) {
	tier.Costly.Require(t)
	for _, nodes := range []int{3, 500} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			b, f := openTab(t), newTroubledFleet(t, nodes)
			site, model := f.serve(t), f.overview.Models[0].Model
			for _, p := range []struct{ name, path, text string }{
				{"overview", "/", "AUC has fallen"},
				{"model", "/models/" + model, "AUC on new rows"},
				{"cluster", "/cluster", "1 coordinator"},
				{"nodes", "/nodes", fmt.Sprint("Enrolled ", nodes)},
				{"node", "/nodes/" + f.names[0], "missing column"},
				{"resting-node", "/nodes/" + f.names[1], "its rows are protected"},
				{"jobs", "/jobs", "Run "},
				{"job", "/jobs/" + model, "excluded"},
				{"run", "/jobs/" + model + "/runs/1", "Rounds trained"},
				{"releases", "/releases", "94 releases"},
				{"release", "/releases/" + model + "/90", "Releases served by nodes"},
				{"records", "/records", "round opened"},
				{"record", fmt.Sprint("/records/", len(f.records)-3), f.names[2]},
				{"officer", "/officer", "no response yet"},
				{"periods", "/officer/" + f.names[0], "Maximum spent"},
				{"report", "/report.html", "Epsilon so far"},
			} {
				name := fmt.Sprintf("%s-of-%d", p.name, nodes)
				b.do(chromedp.Navigate(site + p.path))
				b.do(chromedp.Evaluate[chromedp.Void](openDetails))
				if text := b.text(); !strings.Contains(text, p.text) {
					t.Errorf("%s: %q is not on the page: %.500s", name, p.text, text)
				}
				b.fitTelephone(name, nodes == 3)
			}
		})
	}
}

// Pages do not grow with the number of nodes, alerts or runs, even with names of maximum length.
func TestPagesOfALargeFleetAreShort(t *testing.T) {
	tier.Costly.Require(t)
	b, f := openTab(t), newTroubledFleet(t, 5000)
	f.overview.Concerns = slices.Repeat(f.overview.Concerns, 100)
	job := f.overview.Models[0].Job
	f.addYearOfRuns(t, job)
	site := f.serve(t)
	for _, p := range []struct {
		path  string
		width int64
		text  string
	}{
		{"/nodes", 1280, f.names[0]}, {"/nodes", 390, f.names[0]},
		{"/jobs/" + job, 1280, "Run 365"}, {"/jobs/" + job, 390, "Run 365"},
		{"/", 1280, "AUC has fallen"}, {"/officer", 1280, job}, {"/records", 1280, "round opened"},
	} {
		b.do(chromedp.Navigate(site + p.path))
		b.shape(look{scheme: "light", width: p.width})
		if !strings.Contains(loaded[string](b, `document.body.textContent`), p.text) {
			t.Errorf("%v lacks its text", p)
		}
		height := loaded[int](b, `document.documentElement.scrollHeight`)
		size := loaded[int](b, `performance.getEntriesByType("navigation")[0].decodedBodySize`)
		t.Logf("%v: %d pixels tall, %d bytes", p, height, size)
		if height >= 2500 || size >= 300_000 {
			t.Errorf("%v is too long", p)
		}
	}
}

const openDetails = `document.querySelectorAll("details").forEach(d => d.open = true)`

// stickingOut is a script that lists the elements that scroll horizontally and the chart labels
// that are cut off.
const stickingOut = `[
	...[...document.querySelectorAll("html, .card, nav, td.head, td.serves")]
		.filter(e => e.scrollWidth > e.clientWidth),
	...[...document.querySelectorAll("svg text")].filter(e => {
		const text = e.getBoundingClientRect(), chart = e.closest("svg").getBoundingClientRect()
		return text.left < chart.left || text.right > chart.right
	})].map(e => e.outerHTML.slice(0, 200))`

// fitTelephone checks that nothing overflows at a width of 360 pixels. Screenshots are saved only
// for short pages.
func (b *tab) fitTelephone(page string, short bool) {
	b.Helper()
	b.shape(look{scheme: "light", width: 360})
	for _, element := range loaded[[]string](b, stickingOut) {
		b.Errorf("%s: too wide: %s", page, element)
	}
	if short {
		b.fit(page, looks[0])
		b.fit(page, looks[len(looks)-1])
	}
}

// serve serves the console, and the privacy report at /report.html. It returns the server's
// address.
func (f *troubledFleet) serve(t *testing.T) string {
	report, err := auditreport.New(f.records, auditreport.Config{}).HTML()
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/", consolepages.New(longest("c"), f, slog.New(slog.DiscardHandler)))
	mux.HandleFunc("/report.html", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(report)
	})
	mux.HandleFunc("/favicon.ico", func(http.ResponseWriter, *http.Request) {})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}
