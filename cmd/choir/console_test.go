package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	cdplog "github.com/chromedp/cdproto/log"
	cdpruntime "github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
)

// hostile is a label that would run a script and widen the page unless it is escaped.
const hostile = `<script>document.title="taken"</script>`

// consoleSite is a federation that has trained and published a model, with the contexts of its
// users.
type consoleSite struct {
	*federation.Federation
	dir string
}

// startSite starts three coordinators and three nodes and runs a job of four rounds. It also enrols
// a fourth node, which has hostile labels and never connects.
func startSite(t *testing.T) *consoleSite {
	t.Helper()
	schema, rows, regions, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	var parts []datasets.Parts
	for _, p := range partition.Rows(rows, regions, 3, 0) {
		parts = append(parts, datasets.Split(schema, p, 0))
	}
	dir, network := t.TempDir(), federation.NewNetwork()
	f, err := federation.Start(testseed.Context(t), federation.FederationConfig{
		Dir: filepath.Join(dir, "site"), Cluster: "shop", Coordinators: 3, Schema: schema, Parts: parts,
		Network: network, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	s := &consoleSite{f, dir}
	s.train(t, schema, len(parts))
	s.enrolHostile(t, network)
	return s
}

func (s *consoleSite) train(t *testing.T, schema *schemas.Schema, nodes int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	spec := federation.PurchaseJob(schema, nodes, 4, 0)
	spec.StudentRows, spec.StudentEpochs = 64, 1
	spec.GateStudentPpm = 0 // the student fails its quality gate
	if _, err := s.Operator().SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: spec}); err != nil {
		t.Fatal(err)
	}
	status, err := s.WaitJob(ctx, spec.Name, nil)
	if err != nil || status.State != "finished" {
		t.Fatalf("job %v: %v", status, err)
	}
}

func (s *consoleSite) enrolHostile(t *testing.T, network *federation.Network) {
	t.Helper()
	reply, err := s.Operator().CreateToken(t.Context(), &choirv1.CreateTokenRequest{
		LifetimeMs: 3_600_000,
		Labels:     map[string]string{"note": hostile, "site": strings.Repeat("wide", 30)},
	})
	if err != nil {
		t.Fatal(err)
	}
	token, err := seal.ParseToken(reply.Token)
	if err != nil {
		t.Fatal(err)
	}
	config := node.DefaultConfig()
	config.Name, config.Dir = "stranger", filepath.Join(s.dir, "stranger")
	deps := node.Deps{Log: slog.New(slog.DiscardHandler), Dial: network.Dialer("stranger"),
		Now: time.Now, Rand: testseed.Reader(t, "node")}
	if err := node.Enrol(t.Context(), config, deps, token); err != nil {
		t.Fatal(err)
	}
}

// context writes the context directory of a new user with the given role.
func (s *consoleSite) context(t *testing.T, role seal.Role) string {
	t.Helper()
	return s.contextOf(t, role, "ada")
}

func (s *consoleSite) contextOf(t *testing.T, role seal.Role, name string) string {
	t.Helper()
	dir := t.TempDir()
	cred, err := s.Credential(role, name)
	if err != nil {
		t.Fatal(err)
	}
	if err := client.Save(dir, client.ContextFile{Cluster: "shop", Root: s.Fingerprint(),
		Addresses: s.Addresses()}, seal.LineageFrom(s.Root())); err != nil {
		t.Fatal(err)
	}
	if err := client.SaveCredential(dir, role, cred); err != nil {
		t.Fatal(err)
	}
	return dir
}

// openConsole runs `choir console` and returns the address that it prints. The command must exit
// successfully when it is interrupted.
func openConsole(t *testing.T, dir string) string {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	out, w := io.Pipe()
	var errs bytes.Buffer
	done := make(chan int, 1)
	go func() {
		code := run(ctx, []string{"console", "--context", dir, "--no-browser"},
			&cli.Terminal{Out: w, Err: &errs})
		_ = w.Close()
		done <- code
	}()
	var url string
	if _, err := fmt.Fscanln(out, &url); err != nil {
		interrupt()
		<-done
		t.Fatalf("no address: %v; %s", err, errs.String())
	}
	t.Cleanup(func() {
		interrupt()
		if code := <-done; code != exitOK {
			t.Errorf("choir console ended with %d: %s", code, errs.String())
		}
	})
	return url
}

// host returns a URL without its path.
func host(url string) string { return strings.Join(strings.SplitN(url, "/", 4)[:3], "/") }

// reader is a minimal HTTP client that acts as a browser.
type reader struct {
	*testing.T
	http.Client
}

func newReader(t *testing.T) *reader {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	r := &reader{t, http.Client{Jar: jar, Timeout: tier.Timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		}}}
	t.Cleanup(r.CloseIdleConnections)
	return r
}

// read fetches a page. The change callback may modify the request first.
func (r *reader) read(url string, change func(*http.Request)) (*http.Response, string) {
	r.Helper()
	req, err := http.NewRequestWithContext(r.Context(), http.MethodGet, url, nil)
	if err != nil {
		r.Fatal(err)
	}
	if change != nil {
		change(req)
	}
	reply, err := r.Do(req)
	if err != nil {
		r.Fatal(err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil {
		r.Fatal(err)
	}
	return reply, string(body)
}

// This end-to-end test of the console checks who can access the pages, and that they keep working
// when a coordinator fails.
func TestConsole(t *testing.T) {
	tier.Programs.Require(t)
	s := startSite(t)
	t.Run("lets in one browser only", func(t *testing.T) { testOneBrowser(t, s) })
	t.Run("is for officers and auditors, too", func(t *testing.T) { testOtherRoles(t, s) })
	t.Run("keeps a lying coordinator from the browser", func(t *testing.T) { testLiar(t, s) })
	t.Run("shows no half of a page", func(t *testing.T) { testBreaksOff(t, s) })
	t.Run("in a browser", func(t *testing.T) { testBrowser(t, s) })
	t.Run("the officer's page and the report", func(t *testing.T) { testOfficersPages(t, s) })
	// runs last because it kills the coordinators
	t.Run("outlives coordinators", func(t *testing.T) { testOutlives(t, s) })
}

func testOneBrowser(t *testing.T, s *consoleSite) {
	url := openConsole(t, s.context(t, seal.RoleOperator))
	if !strings.HasPrefix(url, "http://127.0.0.1:") {
		t.Fatalf("the address is %s", url)
	}
	browser, other := newReader(t), newReader(t)
	refused := func(what string, want int, r *reader, url string, change func(*http.Request)) {
		t.Helper()
		reply, body := r.read(url, change)
		if reply.StatusCode != want || strings.Contains(body, "<html") || len(reply.Cookies()) > 0 {
			t.Errorf("%s: %s, %q, cookies %v; want %d", what, reply.Status, body, reply.Cookies(), want)
		}
	}
	refused("without having opened", http.StatusForbidden, browser, host(url)+"/", nil)
	refused("a wrong secret", http.StatusForbidden, browser, url[:len(url)-1]+"_", nil)
	refused("the right one under another name", http.StatusMisdirectedRequest, browser, url,
		func(r *http.Request) { r.Host = "evil.example" })
	refused("a request to look only", http.StatusForbidden, browser, url,
		func(r *http.Request) { r.Method = http.MethodHead })

	reply, body := browser.read(url, nil)
	cookies := reply.Cookies()
	if reply.StatusCode != http.StatusOK || len(cookies) != 1 ||
		!strings.Contains(body, `content="0;url=/"`) {
		t.Fatalf("open: %s, %q, cookies %v", reply.Status, body, cookies)
	}
	if c := cookies[0]; !c.HttpOnly || c.SameSite != http.SameSiteStrictMode ||
		strings.Contains(url, c.Value) || c.Domain != "" {
		t.Errorf("cookie %+v", c)
	}
	if reply, body := browser.read(host(url)+"/", nil); reply.StatusCode != http.StatusOK ||
		!strings.Contains(body, "<h1>Overview") {
		t.Errorf("the browser that opened it: %s, %q", reply.Status, body)
	}
	if reply, _ := browser.read(url, nil); reply.StatusCode != http.StatusSeeOther ||
		reply.Header.Get("Location") != "/" {
		t.Errorf("opened again: %s", reply.Status)
	}
	refused("the secret again, elsewhere", http.StatusForbidden, other, url, nil)
	refused("a guessed cookie", http.StatusForbidden, other, host(url)+"/", func(r *http.Request) {
		r.AddCookie(&http.Cookie{Name: cookies[0].Name, Value: "guess"})
	})
	refused("the right cookie under another name", http.StatusMisdirectedRequest, browser,
		host(url)+"/", func(r *http.Request) {
			r.Host = "localhost:" + strings.TrimPrefix(host(url), "http://127.0.0.1:")
			r.AddCookie(cookies[0])
		})
	for _, method := range []string{"POST", "PUT", "DELETE", "OPTIONS", "PATCH", "TRACE"} {
		refused(method, http.StatusMethodNotAllowed, browser, host(url)+"/",
			func(r *http.Request) { r.Method = method })
	}
}

func testOtherRoles(t *testing.T, s *consoleSite) {
	for _, role := range []seal.Role{seal.RoleOfficer, seal.RoleAuditor} {
		url := openConsole(t, s.context(t, role))
		r := newReader(t)
		r.read(url, nil)
		if reply, body := r.read(host(url)+"/nodes", nil); reply.StatusCode != http.StatusOK ||
			!strings.Contains(body, "node-01") {
			t.Errorf("%s: %s", role, reply.Status)
		}
	}
}

// lie starts a server that has a coordinator's certificate but uses the given handler. It returns
// the server's address.
func (s *consoleSite) lie(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	cred, err := s.Credential(seal.RoleCoordinator, "liar")
	if err != nil {
		t.Fatal(err)
	}
	liar := httptest.NewUnstartedServer(handler)
	liar.Listener = tls.NewListener(liar.Listener,
		seal.ServerTLS(cred, seal.LineageFrom(s.Root()), time.Now, []string{"http/1.1"},
			func(seal.Identity) error { return nil }))
	liar.Start()
	t.Cleanup(liar.Close)
	return liar.Listener.Addr().String()
}

// auditor writes an auditor's context with the given coordinator addresses.
func (s *consoleSite) auditor(t *testing.T, addresses ...string) string {
	t.Helper()
	dir := s.context(t, seal.RoleAuditor)
	if err := client.Save(dir, client.ContextFile{Cluster: "shop", Root: s.Fingerprint(),
		Addresses: addresses}, seal.LineageFrom(s.Root())); err != nil {
		t.Fatal(err)
	}
	return dir
}

// If a response is cut off, the complete page is fetched from the next coordinator.
func testBreaksOff(t *testing.T, s *consoleSite) {
	broken := s.lie(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<h1>half")
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	})
	url := openConsole(t, s.auditor(t, broken, s.Addresses()[0]))
	r := newReader(t)
	r.read(url, nil)
	if reply, body := r.read(host(url)+"/", nil); reply.StatusCode != http.StatusOK ||
		!strings.HasSuffix(strings.TrimSpace(body), "</html>") {
		t.Errorf("%s: %q", reply.Status, body)
	}
}

// Headers sent by a malicious coordinator cannot weaken the browser's security settings.
func testLiar(t *testing.T, s *consoleSite) {
	liar := s.lie(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Cookie") != "" || r.Header.Get("Referer") != "" ||
			r.Header.Get("User-Agent") == "browser" {
			t.Errorf("the coordinator is told %v", r.Header)
		}
		w.Header().Set("Content-Security-Policy", "script-src *")
		w.Header().Set("Set-Cookie", "a=b")
		w.Header().Set("Refresh", "0;url=https://evil.example/")
		w.Header().Set("Access-Control-Allow-Origin", "*")
		_, _ = io.WriteString(w, "a page")
	})
	url := openConsole(t, s.auditor(t, liar))
	r := newReader(t)
	r.read(url, nil)
	reply, body := r.read(host(url)+"/", func(r *http.Request) {
		r.Header.Set("User-Agent", "browser")
		r.Header.Set("Referer", "there")
	})
	policy := reply.Header.Get("Content-Security-Policy")
	if body != "a page" || !strings.HasPrefix(policy, "default-src 'none'; style-src 'self';") ||
		strings.Contains(policy, "script-src") {
		t.Errorf("%q under %q", body, policy)
	}
	for _, name := range []string{"Set-Cookie", "Refresh", "Access-Control-Allow-Origin"} {
		if reply.Header.Get(name) != "" {
			t.Errorf("%s is %q", name, reply.Header.Get(name))
		}
	}
}

// Pages still work when their coordinator fails. When all coordinators are down, the page reports
// this and retries.
func testOutlives(t *testing.T, s *consoleSite) {
	dir := s.context(t, seal.RoleOperator)
	url := openConsole(t, dir)
	r := newReader(t)
	r.read(url, nil)
	var dead []string
	for range s.Coordinators() {
		reply, body := r.read(host(url)+"/", nil)
		_, after, _ := strings.Cut(body, "view from coordinator ")
		name, _, found := strings.Cut(after, ".")
		if reply.StatusCode != http.StatusOK || !found || slices.Contains(dead, name) {
			t.Fatalf("with %q dead, %q answers %s: %q", dead, name, reply.Status, body)
		}
		s.Kill(name)
		dead = append(dead, name)
	}
	reply, body := r.read(host(url)+"/", nil)
	if reply.StatusCode != http.StatusBadGateway ||
		!strings.Contains(body, "no coordinator responded") || reply.Header.Get("Refresh") == "" {
		t.Errorf("with nobody alive: %s, %q", reply.Status, body)
	}
	_, errs, code := choir(t, "console", "--no-browser", "--context", dir)
	if code != exitFail || !strings.Contains(errs, "no coordinator responds") ||
		!strings.Contains(errs, "hint: ") {
		t.Errorf("choir console with nobody alive: %d, %q", code, errs)
	}
}

// browserPath finds a browser that supports the DevTools protocol.
func browserPath(t *testing.T) string {
	t.Helper()
	names := []string{"chromium", "chromium-browser", "google-chrome", "chrome"}
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Fatalf("no browser: none of %s is on the path", strings.Join(names, ", "))
	return ""
}

// tab is a tab in a real browser.
type tab struct {
	*testing.T
	ctx context.Context

	mu         sync.Mutex // guards complaints
	complaints []string
}

// openTab starts a headless browser. Any error in the browser's console fails the test.
func openTab(t *testing.T) *tab {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(browserPath(t)),
		chromedp.Flag("no-sandbox", os.Geteuid() == 0), // required to start the browser as root
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true),
		// Containers have no GPU and no usable /dev/shm.
		chromedp.DisableGPU, chromedp.Flag("disable-dev-shm-usage", true))
	limit, cancelTime := context.WithTimeout(t.Context(), 3*time.Minute)
	ctx, cancelBrowser := chromedp.NewExecAllocator(limit, options...)
	ctx, cancelTab := chromedp.NewContext(ctx)
	b := &tab{T: t, ctx: ctx}
	t.Cleanup(func() {
		cancelTab()
		cancelBrowser()
		cancelTime()
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, c := range b.complaints {
			t.Errorf("the browser complains: %s", c)
		}
	})
	if err := chromedp.Listen(ctx, b.listen); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *tab) listen(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case *cdplog.EventEntryAdded:
		if e.Entry.Level == cdplog.EntryLevelError || e.Entry.Level == cdplog.EntryLevelWarning {
			b.complaints = append(b.complaints, e.Entry.Text+" "+e.Entry.URL)
		}
	case *cdpruntime.EventExceptionThrown:
		b.complaints = append(b.complaints, e.ExceptionDetails.Text)
	case *cdpruntime.EventConsoleAPICalled:
		b.complaints = append(b.complaints, fmt.Sprintf("console.%s", e.Type))
	}
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.Fatal(err)
	}
}

// get runs a browser action and returns its result.
func get[T any](b *tab, a chromedp.Action[T]) T {
	b.Helper()
	v, err := chromedp.Run(b.ctx, a)
	if err != nil {
		b.Fatal(err)
	}
	return v
}

// shape sets the width and the colour scheme of the window.
func (b *tab) shape(l look) {
	b.Helper()
	b.do(chromedp.EmulateViewport(l.width, 800),
		chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
			_, err := cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
				Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: l.scheme}},
			})
			return err
		}))
}

// look is a width and a colour scheme of the window.
type look struct {
	name, scheme string
	width        int64
}

var looks = []look{
	{"1200-light", "light", 1200}, {"1200-dark", "dark", 1200}, {"360-light", "light", 360},
	{"360-dark", "dark", 360},
}

// loaded evaluates an expression once the page has loaded completely. Pages reload themselves and
// are briefly without their style sheet.
func loaded[T any](b *tab, expression string) T {
	b.Helper()
	script := `document.readyState === "complete" ? [` + expression + `] : []`
	for {
		if values := get(b, chromedp.Evaluate[[]T](script)); len(values) > 0 {
			return values[0]
		}
	}
}

// see checks a console page in every window width and colour scheme.
func (b *tab) see(page string) {
	b.Helper()
	for _, l := range looks {
		b.fit(page, l)
		paper := loaded[string](b, `getComputedStyle(document.body).backgroundColor`)
		dark := paper == "rgb(18, 22, 29)" || paper == "rgb(22, 25, 28)" // the console, or a report
		if dark != (l.scheme == "dark") {
			b.Errorf("%s, %s: the paper is %s", page, l.name, paper)
		}
	}
}

// fit checks that the page is no wider than a window, and saves a screenshot if CHOIR_SCREENSHOTS
// names a directory.
func (b *tab) fit(page string, l look) {
	b.Helper()
	b.shape(l)
	width := loaded[int64](b, `document.documentElement.scrollWidth`)
	if width > l.width {
		b.Errorf("%s, %s: the page is %d pixels wide", page, l.name, width)
	}
	if dir := os.Getenv("CHOIR_SCREENSHOTS"); dir != "" {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			b.Fatal(err)
		}
		picture := get(b, chromedp.FullScreenshot(100))
		if err := os.WriteFile(filepath.Join(dir, page+"-"+l.name+".png"), picture, 0o644); err != nil {
			b.Fatal(err)
		}
	}
}

// text returns the page's visible text, with each run of white space replaced by one space.
func (b *tab) text() string {
	b.Helper()
	return strings.Join(strings.Fields(loaded[string](b, `document.body.innerText`)), " ")
}

// testBrowser clicks through all pages as a person would.
func testBrowser(t *testing.T, s *consoleSite) {
	b := openTab(t)
	b.do(chromedp.Navigate(openConsole(t, s.context(t, seal.RoleOperator))))
	for _, step := range []struct {
		page  string
		click string // an XPath
		head  string // the heading expected after the click
		texts []string
	}{
		{"overview", ``, "Overview", []string{"purchase", "Nodes present 3 of 4"}},
		{"model", `//td/a[.="purchase"]`, "purchase", []string{"Baseline", "Quality"}},
		{"cluster", `//nav/a[.="Cluster"]`, "Cluster", []string{"shop", "3 coordinators, 3 reachable",
			"c1", "c2", "c3", "leader", "alive", s.Fingerprint()}},
		{"nodes", `//nav/a[.="Nodes"]`, "Nodes",
			[]string{"Enrolled 4 Present 3", "node-01", "stranger", "away", "note=" + hostile}},
		{"node", `//td/a[.="node-01"]`, "node-01", []string{"present", "Live metrics", "Disk"}},
		{"jobs", `//nav/a[.="Jobs"]`, "Jobs",
			[]string{"1 job.", "purchase", "finished", "released", "purchase 1"}},
		{"job", `//td/a[.="purchase"]`, "purchase", []string{"baseline", "Protection", "Settings"}},
		{"run", `//td/a[.="Run 1"]`, "Run 1",
			[]string{"AUC on the nodes' validation splits", "Cross entropy", "statistics", "training",
				"evaluation", "closed", "Nodes sent"}},
		{"releases", `//nav/a[.="Releases"]`, "Releases",
			[]string{"1 release,", "purchase 1", "float32", "int8", "student"}},
		{"release", `//td/a[.="purchase 1"]`, "purchase version 1",
			[]string{"published", "withheld", "the gate is 0", "Digest"}},
		{"records", `//nav/a[.="Records"]`, "Records",
			[]string{"purchase version 1, from round", "Merkle root"}},
		{"record", `(//tr[td="batch accepted"]//a)[1]`, "",
			[]string{"batch accepted", "Accepted", "node-0", "Leaf"}},
		{"cluster", `//nav/a[.="Cluster"]`, "Cluster", nil},
	} {
		if step.click != "" {
			b.do(chromedp.Click(chromedp.Search(step.click)))
		}
		heading := fmt.Sprintf(`//h1[normalize-space(text())=%q]`, step.head)
		if step.head == "" {
			heading = `//h1[starts-with(., "Record ")]`
		}
		b.do(chromedp.WaitVisible(chromedp.Search(heading)))
		text := b.text()
		for _, want := range step.texts {
			if !strings.Contains(strings.ToLower(text), strings.ToLower(want)) {
				t.Errorf("%s: %q is not on the page: %s", step.page, want, text)
			}
		}
		b.see(step.page)
		b.shape(looks[0])
	}
	if title := get(b, chromedp.Title()); title != "Cluster · shop" {
		t.Errorf("the title is %q", title)
	}
	b.do(chromedp.Click(chromedp.Search(`//nav/a[.="Nodes"]`)),
		chromedp.SendKeys(chromedp.Search(`//input[@name="q"]`), "strange\r"),
		chromedp.WaitVisible(chromedp.Search(`//a[.="Clear"]`)))
	if text := b.text(); !strings.Contains(text, "stranger") || strings.Contains(text, "node-01") {
		t.Errorf("the filtered nodes: %s", text)
	}
}
