package consolepages

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/model"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// hostile is a script injection that an attacker might put into any free text field.
const hostile = `"><script>alert(1)</script>`

// fixed is a source that does not change.
type fixed struct {
	state    *state.State
	staleErr error
	cluster  Cluster
	present  map[string]bool
	err      error
}

func (f fixed) State(context.Context) (*state.State, error) { return f.state, f.staleErr }
func (f fixed) Cluster(context.Context) (Cluster, error)    { return f.cluster, f.err }
func (f fixed) Present(context.Context) map[string]bool     { return f.present }

// get requests a page.
func get(t *testing.T, source Source, method, target string) (*httptest.ResponseRecorder, string) {
	t.Helper()
	w := httptest.NewRecorder()
	New("c1", source, slog.New(slog.DiscardHandler)).ServeHTTP(w,
		httptest.NewRequest(method, target, nil))
	return w, w.Body.String()
}

// page requests a page that must exist.
func page(t *testing.T, source Source, target string) string {
	t.Helper()
	w, body := get(t, source, http.MethodGet, target)
	if w.Code != http.StatusOK {
		t.Fatalf("%s: %d: %s", target, w.Code, body)
	}
	return body
}

// want fails the test unless the page has all the texts.
func want(t *testing.T, body string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(body, text) {
			t.Errorf("%q is not in %s", text, body)
		}
	}
}

// never fails the test if the page contains any of the texts.
func never(t *testing.T, body string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(body, text) {
			t.Errorf("%q is in %s", text, body)
		}
	}
}

// closed returns a closed training round whose starting model had the given AUC and mean loss over
// eight examples.
func closed(number uint64, auc int64, loss float64) *state.Round {
	return &state.Round{
		Number: number, Attempt: 1, Kind: choirv1.RoundKind_ROUND_KIND_TRAIN, Phase: state.PhaseClosed,
		Invited: 2, Count: 2,
		Evaluation: []state.Evaluation{{Nodes: 2, Examples: 8, AUC: auc,
			Loss: int64(loss * 8 * (1 << 20))}},
	}
}

// site returns a small federation with two coordinators, three nodes, a job and a release.
func site(t *testing.T) fixed {
	t.Helper()
	algorithm, err := jobspec.Encode(&fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{32, 16}},
		Local:        fedavg.LocalSettings{Epochs: 2, Batch: 32, LearningRate: .1},
	})
	if err != nil {
		t.Fatal(err)
	}
	spec, err := proto.Marshal(&choirv1.JobSpec{
		Name: "purchase", Model: "shop", Rounds: 5, Algorithm: algorithm,
		MinimumCohort: 2, DurationMs: 90_000, MaxAttempts: 3,
		Where: []*choirv1.LabelMatch{{Label: "region", Values: []string{"1", "2"}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	s := state.New()
	s.Index, s.Cluster = 1234, "shop.example"
	s.Coordinators = []state.Coordinator{{Name: "c1", Address: "10.0.0.1:7100"},
		{Name: "c2", Address: "10.0.0.2:7100"}}
	s.Nodes = map[string]state.Node{
		"n1": {Labels: map[string]string{"region": "1"}, Spent: 3},
		"n2": {Labels: map[string]string{"note": hostile}, Spent: 7, Reserved: 1},
		"n3": {Revoked: true},
	}
	abandoned := closed(3, 0, 0)
	abandoned.Phase, abandoned.Reason, abandoned.Evaluation = state.PhaseAbandoned, "too few updates",
		nil
	open := &state.Round{
		Number: 3, Attempt: 2, Kind: choirv1.RoundKind_ROUND_KIND_TRAIN, Phase: state.PhaseOpen,
		Invited: 2, Goal: 2, Count: 1, Refused: 1,
		Incidents: map[string]string{"n2": audit.ReasonShape},
	}
	old := closed(1, 500_000, .7)
	old.Refused = 4
	s.Jobs = map[string]*state.Job{"purchase": {
		Name: "purchase", Spec: spec, State: state.JobRunning, Trained: 2, Release: 1,
		Rounds: []*state.Round{old, closed(2, 912_345, .25), abandoned, open},
	}}
	s.Releases = map[string][]state.Release{"shop": {{Model: "shop", Version: 1, Job: "purchase",
		Round: 2, Index: 99, Variants: []state.Variant{
			{Name: "float32", Blob: state.Digest{0xab}, Bytes: 20_480, Published: true,
				Evaluation: state.Evaluation{Examples: 8, AUC: 912_345}},
			{Name: "int8", Blob: state.Digest{0xcd}, Bytes: 5_120, Reason: "AUC 1 against 2 " + hostile},
		}}}}
	s.Log = audit.NewLog([][]byte{audit.Encode(&audit.Genesis{Cluster: hostile}),
		audit.Encode(&audit.RoundCut{Job: "purchase", Round: 2, Attempt: 1, Count: 2})})
	return fixed{s, nil, Cluster{Leader: "c2", Term: 7, Replicas: map[string]Replica{
		"c1": {State: "alive", Load: 2}, "c2": {State: "unreachable", Applied: 1200},
	}}, map[string]bool{"n1": true, "n3": true}, nil}
}

// The cluster page is also the home page if the source has no overview.
func TestClusterPage(t *testing.T) {
	want(t, page(t, site(t), "/"), "shop.example", "2 coordinators, 1 reachable", "<dd>c2</dd>",
		"<dd>7</dd>", "1\u202f234",
		"10.0.0.2:7100", "unreachable", "1\u202f200", `2 <small>1 revoked</small>`,
		`1 <small>1 running</small>`)
	s := site(t)
	s.state.Jobs["purchase"].Wakes = 1
	want(t, page(t, s, "/cluster"), "0 running, 1 resting")
	s.state.Joins = map[string]state.Join{"c3": {Address: "10.0.0.3:7100"}}
	want(t, page(t, s, "/cluster"), "Waiting to join", "c3", "10.0.0.3:7100")
}

// A page warns when its data may be stale.
func TestUnconfirmed(t *testing.T) {
	s := site(t)
	never(t, page(t, s, "/jobs"), "may be out of date")
	s.staleErr = errors.New("coordinator c1 is behind")
	for _, target := range []string{"/", "/nodes", "/jobs", "/records"} {
		want(t, page(t, s, target), "may be out of date: coordinator c1 is behind.")
		if w, _ := get(t, s, http.MethodGet, target); w.Header().Get(Unconfirmed) == "" {
			t.Errorf("%s does not say so to programs", target)
		}
	}
}

func TestNodesPage(t *testing.T) {
	body := page(t, site(t), "/nodes")
	want(t, body, `"/nodes">3<`, `state=present">1<`, `state=revoked">1<`, "region=1")
	want(t, page(t, site(t), "/nodes/n2"), "and 1 reserved")
	for node, state := range map[string]string{"n1": "present", "n2": "away", "n3": "revoked"} {
		// Node n3 still polls, but is revoked.
		row := regexp.MustCompile(`(?s)>` + node + `</a>.*?class="state (\w+)"`)
		if found := row.FindStringSubmatch(body); found == nil || found[1] != state {
			t.Errorf("%s: %q, want %s", node, found, state)
		}
	}
}

// charged is a source whose node has spent budget on private jobs.
type charged struct{ fixed }

func (charged) Nodes(context.Context, *state.State) []*choirv1.NodeStatus {
	return []*choirv1.NodeStatus{{Name: "n1", Epsilon: 2.5}}
}

func TestNodesPageShowsSpentEpsilon(t *testing.T) {
	never(t, page(t, site(t), "/nodes"), "epsilon")
	want(t, page(t, charged{site(t)}, "/nodes"), "epsilon 2.500")
}

func TestJobPage(t *testing.T) {
	want(t, page(t, site(t), "/jobs"), "1 job", `href="/jobs/purchase"`, "2 of 5",
		"shop 1")
	want(t, page(t, site(t), "/jobs/purchase"), "training round, 1 of 2 updates accepted, attempt 2",
		"32 16", "at most 1m30s", "1 or 2", "choir job pause purchase", `href="/jobs/purchase/runs/1"`)
	body := page(t, site(t), "/jobs/purchase/runs/1")
	want(t, body, "running", `colspan="99"><small>too few updates`, "attempt 2",
		"0.912", "0.250", "0.700",
		`<a href="/nodes/n2">n2</a></td>`, audit.ReasonShape, "4 rejected updates in older rounds",
		`aria-label="AUC on the nodes`)
	if rounds := regexp.MustCompile(`data-name="Round">(\d)`).FindAllStringSubmatch(body,
		-1); len(rounds) != 4 || rounds[0][1] != "3" || rounds[3][1] != "1" {
		t.Errorf("rounds %v, want the newest first", rounds)
	}
}

func TestAJobShowsTheMetricOfItsRelease(t *testing.T) {
	s := site(t)
	s.state.Releases["shop"][0].Variants[0].Evaluation.AUC = 934_500
	s.state.Jobs["purchase"].State = state.JobFinished
	want(t, page(t, s, "/jobs"), "AUC 0.934")
	want(t, page(t, s, "/jobs/purchase"), "Validation AUC</dt><dd>0.934 ", `"problem">too few rows`)
}

// A release without any published variant is shown as withheld, with the reason.
func TestWithheldRelease(t *testing.T) {
	s := site(t)
	j := s.state.Jobs["purchase"]
	j.State, j.Rounds = state.JobFinished, []*state.Round{closed(1, 0, .7)}
	s.state.Releases["shop"][0].Variants = []state.Variant{{Name: "float32", Reason: "one class",
		Evaluation: state.Evaluation{Examples: 8}}}
	for _, target := range []string{"/jobs", "/jobs/purchase"} {
		body := page(t, s, target)
		want(t, body, ">held<", "one class")
		never(t, body, "shop 1", "AUC on the nodes")
	}
	want(t, page(t, s, "/releases/shop/1"), `<td class="n none" data-name="AUC"><span>–</span>`)
}

// attending is a source that also reports what jobs are waiting for.
type attending struct{ fixed }

func (attending) Waiting(context.Context, string) (*reasons.Reason, map[string]*reasons.Reason) {
	return reasons.Plain("waits for nodes"),
		map[string]*reasons.Reason{"n4": reasons.New(reasons.NoData)}
}

func TestJobPageSaysWhoIsLeftOut(t *testing.T) {
	f := site(t)
	never(t, page(t, f, "/jobs/purchase"), "is excluded")
	want(t, page(t, attending{f}, "/jobs/purchase"), "waits for nodes",
		"1 node is excluded", "n4</a></dt><dd>the node has no data")
}

func TestEveryPageOfAWaitingJobSaysThatItWaits(t *testing.T) {
	f := site(t)
	for _, target := range []string{"/jobs", "/jobs/purchase", "/jobs/purchase/runs/1"} {
		never(t, page(t, f, target), "waits for nodes")
		want(t, page(t, attending{f}, target), "waits for nodes")
	}
}

func TestTheCurveOfAMaskedNetworkIsNotCalledALoss(t *testing.T) {
	f := site(t)
	for _, r := range f.state.Jobs["purchase"].Rounds[:2] {
		r.Estimates = []state.Estimate{{Nodes: 3, LossGain: 95_000}}
	}
	want(t, page(t, f, "/jobs/purchase/runs/1"), "Loss reduction over a constant")
}

// trying is a source with a canary release.
type trying struct{ fixed }

func (trying) Canary(context.Context, string, uint64) (*choirv1.Canary, error) {
	return &choirv1.Canary{Percent: 10, After: 1, Objection: "too slow",
		Own:    &choirv1.ServingSum{Nodes: 2, Requests: 1234, LatencyUs: 1536},
		Before: &choirv1.ServingSum{Nodes: 18, Requests: 9, Examples: 4, Correct: 3}}, nil
}

// replaced is a source with a canary release that no node uses any more.
type replaced struct{ fixed }

func (replaced) Canary(context.Context, string, uint64) (*choirv1.Canary, error) {
	return &choirv1.Canary{Percent: 10, After: 1}, nil
}

func TestCanaryOnItsPage(t *testing.T) {
	f := site(t)
	again := f.state.Releases["shop"][0]
	again.Version, again.From, again.By, again.Canary = 2, 1, "olga",
		state.Canary{Percent: 10, After: 1}
	f.state.Releases["shop"] = append(f.state.Releases["shop"], again)
	want(t, page(t, trying{f}, "/releases/shop/2"), "to which olga rolled back", "10 % of the nodes",
		"the others keep version 1", "It should not be promoted yet: too slow", "1\u202f234", "1.536ms",
		"0.750")
	never(t, page(t, trying{f}, "/releases/shop/1"), "of the nodes receive it first")
	want(t, page(t, replaced{f}, "/releases/shop/2"), "10 % of the nodes")
}

func TestYoungJob(t *testing.T) {
	s := site(t)
	s.state.Jobs["purchase"].Rounds = nil
	body := page(t, s, "/jobs/purchase/runs/1")
	want(t, body, "No round has started")
	never(t, body, "<svg")
}

func TestReleasePages(t *testing.T) {
	want(t, page(t, site(t), "/releases"), "1 release,", `href="/releases/shop/1"`,
		"20.5 kB", `state withheld`)
	want(t, page(t, site(t), "/releases/shop/1"), "published", "withheld", "AUC 1 against 2", "0.912",
		state.Digest{0xab}.String())
}

// Text supplied by others is escaped on every page.
func TestNothingBecomesMarkup(t *testing.T) {
	s := site(t)
	j := s.state.Jobs["purchase"]
	j.State, j.Reason, j.Rounds[2].Reason = state.JobFailed, hostile, hostile
	never(t, page(t, s, "/jobs/purchase/runs/1"), "<script")
	s.state.Coordinators[0].Address, s.cluster.Leader = hostile, hostile
	for _, target := range []string{"/", "/nodes", "/jobs", "/jobs/purchase", "/releases",
		"/releases/shop/1", "/records", "/records/0", "/records/1"} {
		body := page(t, s, target)
		never(t, body, "<script", `">alert`)
		if target != "/records/1" && target != "/releases" {
			want(t, body, "&lt;script&gt;alert(1)")
		}
	}
	_, body := get(t, s, http.MethodGet,
		"/jobs/%3Cscript%3Ealert(1)%3C%2Fscript%3E?from=%22%3E%3Cscript%3E")
	never(t, body, "<script")
}

func TestNothingThere(t *testing.T) {
	for _, target := range []string{"/jobs/none", "/releases/shop/0", "/releases/shop/2",
		"/releases/none/1", "/releases/shop/x", "/records/2",
		"/records/-1", "/records/x", "/records/18446744073709551616", "/nodes/n9", "/favicon.ico",
		"/files/layout.html", "/../go.mod"} {
		if w, body := get(t, site(t), http.MethodGet, target); w.Code != http.StatusNotFound &&
			w.Code/100 != 3 || strings.Contains(body, "define") {
			t.Errorf("%s: %d", target, w.Code)
		}
	}
	empty := fixed{state: state.New()}
	want(t, page(t, empty, "/"), "0 coordinators")
	want(t, page(t, empty, "/nodes"), "No node has enrolled yet")
	want(t, page(t, empty, "/jobs"), "No jobs yet")
	want(t, page(t, empty, "/releases"), "Nothing has been published yet")
	want(t, page(t, empty, "/records"), "has not been created yet")
}

// Every response, including an error, has the security headers. Only read requests are served.
func TestReadingOnly(t *testing.T) {
	for _, c := range []struct {
		method, target string
		code           int
	}{
		{"GET", "/", 200}, {"HEAD", "/", 200}, {"GET", "/style.css", 200}, {"GET", "/icon.svg", 200},
		{"GET", "/none", 404},
		{"POST", "/", 405}, {"PUT", "/jobs", 405}, {"DELETE", "/nodes", 405}, {"PATCH", "/", 405},
		{"OPTIONS", "/", 405}, {"TRACE", "/", 405}, {"BREW", "/", 405},
	} {
		w, body := get(t, site(t), c.method, c.target)
		if w.Code != c.code || c.code == 405 &&
			(w.Header().Get("Allow") != "GET, HEAD" || strings.Contains(body, "<")) {
			t.Errorf("%s %s: %d %v", c.method, c.target, w.Code, w.Header())
		}
		for name, value := range map[string]string{
			"Content-Security-Policy": "default-src 'none'; style-src 'self'; img-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
			"X-Content-Type-Options":  "nosniff", "X-Frame-Options": "DENY",
			"Referrer-Policy": "no-referrer", "Cache-Control": "no-store",
			"Cross-Origin-Resource-Policy": "same-origin",
		} {
			if got := w.Header().Get(name); got != value {
				t.Errorf("%s %s: %s is %q", c.method, c.target, name, got)
			}
		}
	}
}

// The pages load nothing from other origins, and nothing that the content security policy would
// block.
func TestPagesStayAtHome(t *testing.T) {
	s := site(t)
	elsewhere := regexp.MustCompile(`(?i)(https?:)?//[a-z0-9]|@import|url\(|<script|<iframe|style="|\son[a-z]+=`)
	namespace := strings.NewReplacer(`xmlns="http://www.w3.org/2000/svg"`, "")
	for _, target := range []string{"/", "/nodes", "/jobs", "/jobs/purchase", "/releases",
		"/releases/shop/1", "/records", "/records/0", "/none", "/style.css", "/icon.svg"} {
		_, body := get(t, s, http.MethodGet, target)
		if found := elsewhere.FindString(namespace.Replace(body)); found != "" {
			t.Errorf("%s has %q", target, found)
		}
	}
}

// Details of internal errors go to the log, not to the page.
func TestSourceFails(t *testing.T) {
	s := site(t)
	s.err = errors.New("the inside of things")
	w, body := get(t, s, http.MethodGet, "/")
	if w.Code != http.StatusInternalServerError || strings.Contains(body, "inside") {
		t.Errorf("%d: %s", w.Code, body)
	}
	s.state.Jobs["purchase"].Spec = []byte{0xff}
	if w, _ := get(t, s, http.MethodGet, "/jobs"); w.Code != http.StatusInternalServerError {
		t.Errorf("a broken specification: %d", w.Code)
	}
}

// In follow mode a page reloads itself, keeps its position in a list, and has a link to stop
// following.
func TestFollow(t *testing.T) {
	w, body := get(t, site(t), http.MethodGet, "/jobs")
	if w.Header().Get("Refresh") != "" {
		t.Error("it follows unasked")
	}
	want(t, body, `href="/jobs?follow=1"`)
	w, body = get(t, site(t), http.MethodGet, "/jobs/purchase?follow=1&from=2")
	if w.Header().Get("Refresh") != "5" {
		t.Errorf("Refresh is %q", w.Header().Get("Refresh"))
	}
	want(t, body, `href="/jobs/purchase?from=2"`, "stop auto-refresh")
}

// Pagination of long lists neither skips nor repeats entries, for any request.
func TestPaging(t *testing.T) {
	s := site(t)
	s.state.Nodes = map[string]state.Node{}
	for i := range 250 {
		s.state.Nodes[fmt.Sprintf("node-%03d", i)] = state.Node{}
	}
	seen := map[string]int{}
	link := "/nodes"
	for range 17 {
		body := page(t, s, link)
		for _, name := range regexp.MustCompile(`>node-\d{3}`).FindAllString(body, -1) {
			seen[name]++
		}
		next := regexp.MustCompile(`href="(\?from=\d+)">next`).FindStringSubmatch(body)
		if next == nil {
			break
		}
		link = "/nodes" + next[1]
	}
	if len(seen) != 250 {
		t.Errorf("%d nodes in 17 pages", len(seen))
	}
	for name, n := range seen {
		if n != 1 {
			t.Errorf("%s is shown %d times", name, n)
		}
	}
	want(t, page(t, s, "/nodes?from=200"), "201–215 of 250", `href="?from=185">← previous`)
	for _, from := range []string{"250", "-1", "x", "18446744073709551615", "99999999999999999999"} {
		want(t, page(t, s, "/nodes?from="+from), "1–15 of 250")
	}
}

// full returns a record with every field set, so that all fields are rendered.
func full(r audit.Record) audit.Record {
	fill(reflect.ValueOf(r).Elem())
	return r
}

func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		for i := range 2 {
			fill(v.Index(i))
		}
	case reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i))
		}
	case reflect.String:
		v.SetString("text")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int64:
		v.SetInt(2)
	default:
		v.SetUint(2)
	}
}

// Each kind of record, including kinds added in future, has a page with all its fields and a line
// in the list.
func TestEveryKindOfRecordIsReadable(t *testing.T) {
	var records []audit.Record
	for kind := range audit.Kind(128) {
		if kind.String() != fmt.Sprintf("kind %d", kind) {
			records = append(records, blank(t, kind))
		}
	}
	var leaves [][]byte
	for _, r := range records {
		leaves = append(leaves, audit.Encode(full(r)))
	}
	s := site(t)
	s.state.Log = audit.NewLog(leaves)
	var list string
	for from := 0; from < len(records); from += listRows {
		list += page(t, s, fmt.Sprint("/records?from=", from))
	}
	for i, r := range records {
		body := page(t, s, fmt.Sprintf("/records/%d", i))
		want(t, body, "Record "+formatNumber(i)+": "+r.Kind().String())
		for _, f := range reflect.VisibleFields(reflect.TypeOf(r).Elem()) {
			if f.Type.Kind() != reflect.Struct { // a struct is shown as its individual fields
				want(t, body, "<dt>"+title(f.Name)+"</dt>")
			}
		}
		never(t, body, "[2 2", "{") // signs of Go's default formatting of an unhandled type
		line := regexp.MustCompile(fmt.Sprintf(`href="/records/%d">.*?</tr>`, i)).FindString(list)
		if !strings.Contains(line, r.Kind().String()) || strings.Contains(line, "<span></span>") {
			t.Errorf("%s in the list: %s", r.Kind(), line)
		}
	}
	if newest := regexp.MustCompile(`href="/records/(\d+)">`).FindStringSubmatch(list); newest[1] != fmt.Sprint(len(records)-1) {
		t.Errorf("the list begins with %s", newest[1])
	}
}

func TestWords(t *testing.T) {
	for got, want := range map[string]string{
		formatNumber(0): "0", formatNumber(999): "999", formatNumber(1000): "1\u202f000",
		formatNumber(-1234567): "-1\u202f234\u202f567",
		formatNumber(2.5):      "2.5", formatNumber(1234.04): "1\u202f234",
		formatDuration(30_000): "30 s", formatDuration(1500): "1.5 s", formatDuration(60_000): "1 minute",
		formatDuration(7_200_000): "120 minutes",
		formatDuration(1 << 63):   "9\u202f223\u202f372\u202f036\u202f854\u202f775\u202f808 ms",
		formatEpoch(2):            "2", formatEpoch(1_700_000_000): "2023-11-14 22:13 UTC",
		title("ExpiresMS"): "Expires", title("RoundKind"): "Round kind", title("ID"): "ID",
		title("EvalExamples"): "Eval examples",
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// blank returns an empty record of the given kind, by decoding a run of zeros.
func blank(t *testing.T, kind audit.Kind) audit.Record {
	for b := []byte{1, byte(kind)}; len(b) < 1000; b = append(b, 0) {
		if r, err := audit.Decode(b); err == nil {
			return r
		}
	}
	t.Fatalf("no empty record of %v", kind)
	return nil
}

func TestURLsAcceptNames(t *testing.T) {
	s, id := site(t), "u5317-u4eac"
	s.state.Nodes[id], s.state.Jobs[id] = s.state.Nodes["n1"], s.state.Jobs["purchase"]
	s.state.Releases[id] = s.state.Releases["shop"]
	for _, target := range []string{"/nodes/北京", "/jobs/北京", "/releases/北京/1"} {
		page(t, s, target)
	}
}

func TestAMovedNodeIsNotShownAsRevoked(t *testing.T) {
	s := site(t)
	s.state.Replacements = []state.Replacement{{From: "n3", Node: "n1"}}
	body := page(t, s, "/nodes?state=moved")
	want(t, body, "state moved", `state=revoked">0<`)
	never(t, body, "Labels")
	want(t, page(t, s, "/nodes/n3"), "state moved", `moved to <a href="/nodes/n1"`)
	never(t, page(t, s, "/cluster"), "revoked")
}

func TestSyntheticMetricsAreExplained(t *testing.T) {
	s := site(t)
	never(t, page(t, s, "/releases/shop/1"), "synthetic")
	s.state.Releases["shop"][0].MadeUp = true
	want(t, page(t, s, "/releases/shop/1"), "These metrics on synthetic rows")
}

type dated struct{ fixed }

func (dated) ReleaseTime(*state.State, state.Release) int64 { return 60_000 }

func TestReleasesShowTheirTimes(t *testing.T) {
	never(t, page(t, site(t), "/releases"), "round 2")
	want(t, page(t, dated{site(t)}, "/releases"), "1970-01-01 00:01")
}

func TestJobActionsAreDescribed(t *testing.T) {
	for action, text := range map[string]string{"fail": "j: the run failed", "other": "j: other"} {
		want(t, summarizeRecord(&audit.JobControlled{Job: "j", Action: action}), text)
	}
}
