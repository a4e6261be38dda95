package consolepages

import (
	"crypto/sha256"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/present/names"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
)

// listed returns the last part of each link to a page below the list, separated by spaces.
func listed(body, list string) string {
	var all []string
	for _, m := range regexp.MustCompile(`href="`+list+`/(.*?)"`).FindAllStringSubmatch(body, -1) {
		all = append(all, m[1])
	}
	return strings.Join(all, " ")
}

func checkFilters(t *testing.T, s Source, list string, results map[string]string) {
	t.Helper()
	for query, want := range results {
		if got := listed(page(t, s, list+"?"+query), list); got != want {
			t.Errorf("%s?%s lists %q, want %q", list, query, got, want)
		}
	}
}

func logOf(records ...audit.Record) (log audit.Log) {
	for _, r := range records {
		log = log.Append(audit.Encode(r))
	}
	return log
}

func TestNodesAreFiltered(t *testing.T) {
	s, id := site(t), "u5317-u4eac"
	s.state.Nodes[id] = state.Node{Labels: map[string]string{"region": "10"}}
	checkFilters(t, s, "/nodes", map[string]string{"q=+N2": "n2", "q=region": "n1 " + id,
		"q=region%3D1": "n1", "q=北": id, "state=present": "n1", "state=revoked": "n3",
		"state=away&q=region": id, "state=other": ""})
	checkFilters(t, watchedSite(t), "/nodes",
		map[string]string{"state=behind": "n1", "state=resting": "n2"})
	body := page(t, s, "/nodes?q=%22%3E%3Cb%3E&state=away&follow=1")
	want(t, body, "No node matches", `value="&#34;&gt;&lt;b&gt;"`, `"away" selected`,
		`<input disabled `)
	want(t, body, `<a href="?q=%22%3E%3Cb%3E&amp;state=away">Stop auto-refresh to filter`)
	for i := range 30 {
		s.state.Nodes[fmt.Sprint("shop", i)] = state.Node{}
	}
	want(t, page(t, s, "/nodes?q=shop"), "1–15 of 30", `href="?from=15&amp;q=shop"`)
}

func TestReleasesAreFilteredAndPaged(t *testing.T) {
	s := site(t)
	r := s.state.Releases["shop"][0]
	for i := range uint64(26) {
		r.Model, r.Version, r.Index, r.Deleted = "tea", i+1, 100+i, i == 0
		s.state.Releases["tea"] = append(s.state.Releases["tea"], r)
	}
	checkFilters(t, s, "/releases", map[string]string{"from=25": "tea/1 shop/1",
		"model=shop": "shop/1", "model=tea&from=25": "tea/1"})
	want(t, page(t, s, "/releases?from=25"), "state deleted", "state published", "AUC 0.912")
}

func TestRecordsAreFiltered(t *testing.T) {
	s := site(t)
	s.state.Log = logOf(&audit.Enrolled{Node: "n1"}, &audit.Enrolled{Node: "n10"},
		&audit.RoundOpened{Job: "a", Cohort: []string{"n1", "n2"}},
		&audit.Incident{Job: "ab", Node: "n2", Reason: "a wrong shape"},
		&audit.JobUpdated{Terms: audit.JobTerms{Job: "a"}},
		&audit.JobSubmitted{Job: "b", Spec: [32]byte{'n', '1'}})
	checkFilters(t, s, "/records", map[string]string{"kind=enrolled": "1 0", "q=n1": "2 0",
		"job=a": "4 2", "job=ab&q=n2": "3", "q=wrong": "3", "kind=other": "", "job=a&before=4": "2",
		"job=a&before=99": "4 2", "job=a&before=x": "4 2", "from=4": "1 0"})
}

func TestRecordsAreFoundByPartOfAName(t *testing.T) {
	s := site(t)
	s.state.Log = logOf(&audit.Enrolled{Node: names.ID("北京店")},
		&audit.Enrolled{Node: names.ID("上海店")}, &audit.JobTerms{Job: "a", Purpose: "北京的退货"},
		&audit.RoundOpened{Job: "a", Cohort: []string{names.ID("北京市朝阳区建国路旗舰店")}})
	checkFilters(t, s, "/records", map[string]string{"q=北京": "3 2 0", "q=店": "3 1 0", "q=广州": ""})
}

// longLog returns a site whose log starts with the only record about node n1.
func longLog(t testing.TB, records uint64) func(target string) string {
	var log audit.Builder
	log.Add(audit.Encode(&audit.Enrolled{Node: "n1"}))
	for i := range records - 1 {
		log.Add(audit.Encode(&audit.RoundClosed{Job: fmt.Sprint("job", i%1000), Round: i,
			Model: sha256.Sum256(fmt.Append(nil, i))}))
	}
	s := state.New()
	s.Log = log.Log()
	handler := New("c1", fixed{state: s}, slog.New(slog.DiscardHandler))
	return func(target string) string {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, target, nil))
		if w.Code != http.StatusOK {
			t.Fatalf("%s: %d", target, w.Code)
		}
		return w.Body.String()
	}
}

// A request reads only a part of a long log, and its links lead to every match once.
func TestSearchOfALongLog(t *testing.T) {
	get, older := longLog(t, 210_000), regexp.MustCompile(`href="([^"]*)">older`)
	for query, want := range map[string][2]int{
		"?kind=enrolled": {1, 1}, "?q=n1": {2, 1}, "?job=job7": {9, 210},
	} {
		pages, found := 0, 0
		for link := []string{"", query}; link != nil; pages++ {
			body := get("/records" + html.UnescapeString(link[1]))
			found += len(strings.Fields(listed(body, "/records")))
			link = older.FindStringSubmatch(body)
		}
		if [2]int{pages, found} != want {
			t.Errorf("%s: %d pages with %d records, want %v", query, pages, found, want)
		}
	}
}

func BenchmarkMillionRecords(b *testing.B) {
	get := longLog(b, 1_000_000)
	for _, target := range []string{"/officer", "/records", "/records?kind=enrolled",
		"/records?job=job7", "/records?q=nothing", "/records?job=job", "/officer"} {
		b.Run(target, func(b *testing.B) {
			for b.Loop() {
				get(target)
			}
		})
	}
}

func TestIndexFollowsTheLog(t *testing.T) {
	var indexer logIndexer
	job, node := &audit.JobSubmitted{Job: "a"}, &audit.Enrolled{Node: "n1"}
	for i, c := range []struct {
		log   audit.Log
		terms int
	}{{logOf(), 0}, {logOf(job), 1}, {logOf(job, node, job), 2}, {logOf(job, node), 1},
		{logOf(job, node, job, job), 3}, {logOf(node, node), 0}} {
		index, err := indexer.indexOf(c.log)
		if err != nil || len(index.terms) != c.terms || len(index.kinds) != int(c.log.Size()) {
			t.Errorf("log %d: %v, %v", i, index, err)
		}
	}
}
