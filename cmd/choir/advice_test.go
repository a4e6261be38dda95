package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"html"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/oversight"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
)

var (
	commandInPage     = regexp.MustCompile(`<code class="command">choir (.*?)</code>`)
	placeholderInPage = regexp.MustCompile(`<var>.*?</var>`)
	tagInPage         = regexp.MustCompile(`<[^>]*>`)
	slotInPage        = regexp.MustCompile(`<span data-runner.*?</span>`)
	shellWord         = regexp.MustCompile(`"[^"]*"|\S+`)
	patternInTemplate = regexp.MustCompile(`[{(]choir "([^"]*)"`)
	commandInProse    = regexp.MustCompile(
		`\bchoir ($|(audit|cluster|credential|data|job|join|model|node|privacy|status|token)\b)`)
)

// adviceSources matches the files that word alerts, statuses and pages. Their prose must name no
// command.
var adviceSources = regexp.MustCompile(
	`/(monitor|alerts|overview|oversight|restores|rollout|schemafit|web)/[^/]*\.go$|/web/files/|` +
		`/nodecmd/(report\.html|schemachanges\.go)$|/livemetrics/alerts\.go$|` +
		`/node/damage\.go$|/columncheck/findings\.go$|/table/rowwarnings\.go$|` +
		`/reasons/(texts|advice)\.go$|` +
		`/coordinator/(fleetview|jobstatus)\.go$|/view/budget\.go$|/statuscmd/screen\.go$|` +
		`/rounds/(membership|recurring|privacywarnings|query|waitreason|\w*status)\.go$`)

// Every command on a page or in an alert is advice data, and parses as it is copied by any reader.
func TestAdviceParses(t *testing.T) {
	pages := consolePages(t, alertExamples(t))
	render := advice.Funcs()["choir"].(func(string, ...any) template.HTML)
	// The patterns in the source cover the advice that the examples do not reach.
	for pattern := range advicePatterns(t) {
		pages["pattern "+pattern] = []byte(render(pattern))
	}
	pages["node page"] = nodePage(t, alertExamples(t))
	for name, want := range map[string]string{"/officer": "job approve", "node page": "node erasures",
		"/jobs/" + longest("nightly"):  "job approve daily",
		"/nodes/" + longest("shop002"): "node status",
		"alert restore":                "privacy erase --again", "/report.html": "",
		"pattern job show JOB": "job show",
	} {
		if page, ok := pages[name]; !ok || want != "" && !bytes.Contains(page, []byte(">choir "+want)) {
			t.Errorf("%s is missing, or does not offer choir %s", name, want)
		}
	}
	parsed := map[string]bool{}
	for name, page := range pages {
		prose := tagInPage.ReplaceAll(commandInPage.ReplaceAll(page, nil), []byte("|"))
		if found := commandInProse.Find(prose); found != nil {
			t.Errorf("%s: %q is not advice data", name, found)
		}
		for _, reader := range []advice.Context{{}, {Role: "operator", Dir: "my context"},
			{Role: "officer", Dir: "olga"}, {Dir: "up", Node: "north"}, {Config: "n1.yaml"}} {
			for _, args := range copyCommands(reader.Fill(page)) {
				if parsed[fmt.Sprint(args)] {
					continue
				}
				parsed[fmt.Sprint(args)] = true
				if err := parseOnly(args); err != nil {
					t.Errorf("%s: choir %q: %v", name, args, err)
				}
			}
		}
	}
	for _, incomplete := range []string{"data show", "data import", "privacy erase --again ORDER",
		"privacy close NODE", "node move --finish", "job approve JOB --bogus"} {
		if parseOnly(copyCommands([]byte(render(incomplete)))[0]) == nil {
			t.Errorf("choir %s was accepted", incomplete)
		}
	}
}

// The commands on a real console's pages parse, and the officer's work as they are shown.
func TestConsoleCommandsWorkWhenCopied(t *testing.T) {
	tier.Long.Require(t)
	s := startSite(t)
	olga := s.contextOf(t, seal.RoleOfficer, "olga")
	mustRun := func(args ...string) string {
		t.Helper()
		_, errs, code := choir(t, args...)
		if code != exitOK {
			t.Fatalf("choir %q: %s", args, errs)
		}
		return errs
	}
	mustRun("cluster", "policy", "--officer", "required", "--context", olga)
	said := mustRun("privacy", "erase", "--owner", "u247", "--nodes", "stranger", "--context", olga)
	s.submitUnapproved(t)

	jar, _ := cookiejar.New(nil) // cannot fail without options
	browser := &http.Client{Jar: jar}
	defer browser.CloseIdleConnections()
	fetch := func(url string) []byte {
		t.Helper()
		reply, err := browser.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer reply.Body.Close()
		page, err := io.ReadAll(reply.Body)
		if err != nil || reply.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v", url, reply.Status, err)
		}
		return page
	}
	url := openConsole(t, olga)
	fetch(url)
	for _, text := range []string{said, string(fetch(host(url) + "/officer"))} {
		if !strings.Contains(text, oversight.DelayNote) {
			t.Errorf("a new erasure does not mention its delay: %s", text)
		}
	}
	approve := []string{"job", "approve", "second", "--context", olga}
	for path, want := range map[string][]string{
		"/":                    approve,
		"/officer":             approve,
		"/jobs/second":         approve,
		"/releases/purchase/1": {"model", "pull", "purchase", "--version", "1", "--context", "1"},
	} {
		all := copyCommands(fetch(host(url) + path))
		if !slices.ContainsFunc(all, func(args []string) bool { return slices.Equal(args, want) }) {
			t.Errorf("%s offers %q, but not %q", path, all, want)
		}
		for _, args := range all {
			if err := parseOnly(args); err != nil {
				t.Errorf("%s: choir %q: %v", path, args, err)
			}
		}
	}
	status, _, _ := choir(t, "status", "--context", s.contextOf(t, seal.RoleOperator, "otto"))
	if want := "choir job approve second --context OFFICER_CONTEXT"; !strings.Contains(status, want) {
		t.Errorf("choir status does not offer %s: %s", want, status)
	}
	shown, _, _ := choir(t, "job", "show", "second", "--context", olga)
	if want := "choir job approve second --context "; !strings.Contains(shown, want) {
		t.Errorf("choir job show does not offer %s: %s", want, shown)
	}
	mustRun(append(approve, "--yes")...)
}

// copyCommands returns the arguments of each command on a page, with its placeholders filled in.
func copyCommands(page []byte) (all [][]string) {
	for _, match := range commandInPage.FindAllStringSubmatch(string(page), -1) {
		line := slotInPage.ReplaceAllString(match[1], "")
		line = strings.ReplaceAll(line, "<var>ROLE</var>", "officer")
		line = placeholderInPage.ReplaceAllString(line, "1")
		line, _, _ = strings.Cut(html.UnescapeString(line), " > ")
		var args []string
		for _, word := range shellWord.FindAllString(line, -1) {
			args = append(args, strings.Trim(word, `"`))
		}
		all = append(all, args)
	}
	return all
}

// parseOnly parses a command line as run does, but does not run the command.
func parseOnly(args []string) error {
	args = expandAliases(args)
	helped := false
	cli, err := kong.New(parserCommands(args), durationMapper(),
		kong.Writers(io.Discard, io.Discard), kong.Exit(func(int) { helped = true }))
	if err != nil {
		return err
	}
	_, err = parse(cli, args)
	if helped {
		return nil
	}
	return err
}

// advicePatterns returns every pattern in the repository. It also reports the
// commands that adviceSources write as prose.
func advicePatterns(t *testing.T) map[string]bool {
	patterns := map[string]bool{}
	visit := func(path string, _ fs.DirEntry, err error) error {
		isGo := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
		if err != nil || !isGo && !strings.HasSuffix(path, ".html") {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		var found, prose []string
		if isGo {
			found, prose = goPatterns(t, path, source)
		} else {
			for _, match := range patternInTemplate.FindAllSubmatch(source, -1) {
				found = append(found, string(match[1]))
			}
			prose = []string{strings.Replace(string(source), `content="choir node status"`, "", 1)}
		}
		for _, pattern := range found {
			patterns[pattern] = true
		}
		for _, text := range prose {
			if adviceSources.MatchString(filepath.ToSlash(path)) && commandInProse.MatchString(text) {
				t.Errorf("%s: write %q with advice.Choir", path, commandInProse.FindString(text))
			}
		}
		return nil
	}
	var err error
	for _, dir := range []string{"cmd", "coordinator", "internal", "node", "simulate"} {
		err = errors.Join(err, filepath.WalkDir(filepath.Join("..", "..", dir), visit))
	}
	if err != nil {
		t.Fatal(err)
	}
	return patterns
}

// goPatterns returns the patterns that a file passes to advice.Choir, and all its string literals.
func goPatterns(t *testing.T, path string, source []byte) (patterns, literals []string) {
	file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	textOf := func(n ast.Node) (text string) {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			text, _ = strconv.Unquote(literal.Value) // the parser has checked the quotes
		}
		return text
	}
	for n := range ast.Preorder(file) {
		if text := textOf(n); text != "" {
			literals = append(literals, text)
		}
		call, ok := n.(*ast.CallExpr)
		if !ok {
			continue
		}
		if callee, ok := call.Fun.(*ast.SelectorExpr); !ok || callee.Sel.Name != "Choir" {
			continue
		}
		if pattern := textOf(call.Args[0]); pattern != "" {
			patterns = append(patterns, pattern)
		} else {
			t.Errorf("%s: the pattern of advice.Choir must be one string literal", path)
		}
	}
	return patterns, literals
}
