package main

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"html"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/commands/nodecmd"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
)

// alertExamples returns the alerts that TestAlerts in package monitor raises. It fails if a kind
// has no example.
func alertExamples(t *testing.T) []overview.Alert {
	lines, err := os.ReadFile("../../coordinator/internal/monitor/testdata/alerts.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	var all []overview.Alert
	for line := range bytes.Lines(lines) {
		var a struct {
			Kind, Text string
			Advice     advice.Text
		}
		if err := json.Unmarshal(line, &a); err != nil {
			t.Fatal(err)
		}
		all = append(all,
			overview.Alert{Concern: &choirv1.Concern{Kind: a.Kind, Text: a.Text}, Fix: a.Advice})
	}
	for _, kind := range declaredAlertKinds(t) {
		found := slices.ContainsFunc(all, func(a overview.Alert) bool { return a.Kind == kind })
		if !found {
			t.Errorf("no example has the kind %s; add one to TestAlerts in package monitor", kind)
		}
	}
	return all
}

// declaredAlertKinds reads the kinds from their declaration, because a list could omit a new one.
func declaredAlertKinds(t *testing.T) (kinds []string) {
	file, err := parser.ParseFile(token.NewFileSet(), "../../internal/present/overview/overview.go",
		nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	block := file.Decls[1].(*ast.GenDecl) // it follows the imports
	for _, spec := range block.Specs {
		kind, _ := strconv.Unquote(spec.(*ast.ValueSpec).Values[0].(*ast.BasicLit).Value)
		kinds = append(kinds, kind)
	}
	if len(kinds) < len(overview.Kinds()) {
		t.Fatalf("found only the kinds %q", kinds)
	}
	return kinds
}

var linkInPage = regexp.MustCompile(`href="(/[^"?#]*)`)

// consolePages returns the audit report, the console's pages by path, and its overview with the
// alerts of each kind. It follows links, so that it also finds new pages.
func consolePages(t *testing.T, alerts []overview.Alert) map[string][]byte {
	f := newTroubledFleet(t, 3)
	site := f.serve(t)
	defer http.DefaultClient.CloseIdleConnections()
	fetch := func(path string) []byte {
		reply, err := http.Get(site + path)
		if err != nil {
			t.Fatal(err)
		}
		defer reply.Body.Close()
		page, err := io.ReadAll(reply.Body)
		if err != nil || reply.StatusCode >= http.StatusInternalServerError {
			t.Fatalf("%s: %s, %v", path, reply.Status, err)
		}
		return page
	}
	pages := map[string][]byte{}
	for paths := []string{"/", "/report.html"}; len(paths) > 0; paths = paths[1:] {
		path := paths[0]
		if pages[path] != nil || strings.Contains(path, ".") && path != "/report.html" {
			continue
		}
		pages[path] = fetch(path)
		for _, link := range linkInPage.FindAllSubmatch(pages[path], -1) {
			paths = append(paths, html.UnescapeString(string(link[1])))
		}
	}
	for _, a := range alerts {
		f.alerts = []overview.Alert{a}
		pages["alert "+a.Kind] = append(pages["alert "+a.Kind], fetch("/")...)
	}
	return pages
}

// nodePage returns the page of a node that has the alerts, and every section with a command.
func nodePage(t *testing.T, alerts []overview.Alert) []byte {
	s := &node.Status{Erasures: []node.Erasure{{Order: 7}},
		SchemaChanges: []node.SchemaChange{{Job: "daily", Table: "orders"}}}
	for _, a := range alerts {
		s.Alerts = append(s.Alerts, node.Alert{Code: a.Kind, Text: a.Text}.WithFix(a.Fix))
	}
	page, err := nodecmd.RenderReport(s, advice.Context{Dir: "up", Node: "north"})
	if err != nil {
		t.Fatal(err)
	}
	return page
}
