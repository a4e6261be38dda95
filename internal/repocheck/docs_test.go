package repocheck

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const docsIndex = "docs/README.md"

var (
	fencedCode = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	inlineCode = regexp.MustCompile("`[^`\n]*`")
	mdHeading  = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	// mdLink matches [text](target), or the source of an HTML image.
	mdLink = regexp.MustCompile(`\]\(([^)\s]+)\)|<img [^>]*src="([^"]+)"`)
	// notInAnchor matches what GitHub omits from a heading's anchor: link targets and punctuation.
	notInAnchor = regexp.MustCompile(`\]\([^)]*\)|[^\pL\pN_ -]`)
	// docsPath matches a path under docs and any prefix, such as the start of a URL.
	docsPath = regexp.MustCompile(`([\w:/.-]*)\b(docs/[\w/-]+\.(?:md|png|svg)(?:#[\w-]+)?)`)
)

// Every relative link in Markdown, and every path under docs that any file mentions, points to an
// existing file and heading. The index lists every page.
func TestDocsReferencesResolve(t *testing.T) {
	for _, fault := range docsFaults(t, repository) {
		t.Error(fault)
	}
}

func TestDocsSayWhichPackagesAreForUsers(t *testing.T) {
	const page, heading = "docs/internals/packages.md", "## Packages for your own programs"
	_, section, _ := strings.Cut(string(regularFile(t, page)), heading)
	section, _, _ = strings.Cut(section, "\n## ")
	for _, p := range listPackages(t) {
		name := "`" + strings.TrimPrefix(p.ImportPath, module) + "`"
		if p.public() && !strings.Contains(section, name) {
			t.Errorf("%s: the section %q omits %s", page, heading, name)
		}
	}
}

func TestDocsCheckFindsFaults(t *testing.T) {
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	got := docsFaults(t, fstest.MapFS{
		docsIndex: file("[a](a.md#use-choir-try) [b](a.md#notes-1) [c](https://example.com/c.md)"),
		"docs/a.md": file("# Use `choir try`!\n## Notes\n## Notes\n" +
			"```\n# Comment\n[x](code.md)\n```\n`[y](code.md)` [ok](#notes) [up](../main.go)\n" +
			"[two\nlines](gone.md) [z](#comment) <img src=\"gone.svg\">"),
		"docs/orphan.md": file("# Orphan"),
		"main.go": file("// docs/a.md#notes, docs/a.md#gone, ../docs/old.md, " +
			"https://example.com/docs/other.md"),
	})
	want := []string{
		"docs/a.md: gone.md: no such file",
		"docs/a.md: #comment: no such heading",
		"docs/a.md: gone.svg: no such file",
		"docs/orphan.md: docs/README.md does not list it",
		"main.go: docs/a.md#gone: no such heading",
		"main.go: docs/old.md: no such file",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// docsFaults lists the broken references in a tree, and the pages missing from its index.
func docsFaults(t *testing.T, tree fs.FS) (faults []string) {
	t.Helper()
	texts := textFiles(t, tree)
	listed := map[string]bool{docsIndex: true}
	for _, link := range relativeLinks(texts[docsIndex]) {
		page, _, _ := strings.Cut(link, "#")
		listed[path.Join("docs", page)] = true
	}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		check := func(dir, reference string) {
			file, anchor, _ := strings.Cut(reference, "#")
			target := name
			if file != "" {
				target = path.Join(dir, file)
			}
			if _, err := fs.Stat(tree, target); err != nil {
				faults = append(faults, name+": "+reference+": no such file")
			} else if anchor != "" && !anchorsOf(texts[target])[anchor] {
				faults = append(faults, name+": "+reference+": no such heading")
			}
		}
		text := texts[name]
		if path.Ext(name) == ".md" {
			for _, link := range relativeLinks(text) {
				check(path.Dir(name), link)
			}
			text = mdLink.ReplaceAllString(text, "")
			if strings.HasPrefix(name, "docs/") && !listed[name] {
				faults = append(faults, name+": "+docsIndex+" does not list it")
			}
		}
		if !strings.Contains(text, "docs/") {
			continue
		}
		for _, m := range docsPath.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(m[1], "://") {
				check(".", m[2])
			}
		}
	}
	return faults
}

// textFiles returns the text files of a tree, by path. It skips downloaded and built files, and
// this file, whose examples are deliberately broken.
func textFiles(t *testing.T, tree fs.FS) map[string]string {
	t.Helper()
	texts := map[string]string{}
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		hidden := strings.HasPrefix(d.Name(), ".") && name != "." && name != ".ci"
		made := name == "build" || name == "dist" || d.Name() == "node_modules"
		if d.IsDir() && (hidden || made) {
			return fs.SkipDir
		}
		if !d.Type().IsRegular() || name == "internal/repocheck/docs_test.go" {
			return nil
		}
		if info, err := d.Info(); err != nil || info.Size() > 1<<20 {
			return err
		}
		b, err := fs.ReadFile(tree, name)
		if !bytes.Contains(b, []byte{0}) {
			texts[name] = strings.ReplaceAll(string(b), "\r\n", "\n")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if texts[docsIndex] == "" {
		t.Fatalf("%s is missing", docsIndex)
	}
	return texts
}

// relativeLinks returns the targets of a Markdown page's links and images, except URLs.
func relativeLinks(page string) (targets []string) {
	prose := inlineCode.ReplaceAllString(fencedCode.ReplaceAllString(page, ""), "")
	for _, m := range mdLink.FindAllStringSubmatch(prose, -1) {
		if target := m[1] + m[2]; !strings.Contains(target, ":") {
			targets = append(targets, target)
		}
	}
	return targets
}

// anchorsOf returns the anchors that GitHub gives the headings of a Markdown page.
func anchorsOf(page string) map[string]bool {
	anchors := map[string]bool{}
	for _, m := range mdHeading.FindAllStringSubmatch(fencedCode.ReplaceAllString(page, ""), -1) {
		first := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		anchor := first
		for n := 1; anchors[anchor]; n++ {
			anchor = fmt.Sprintf("%s-%d", first, n)
		}
		anchors[anchor] = true
	}
	return anchors
}
