package repocheck

import (
	"cmp"
	"go/ast"
	"go/doc"
	"go/doc/comment"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// go doc shows no fields or methods for an alias, so its comment must link to the type that has
// them.
func TestPublicAliasesLinkToTheirDefinitions(t *testing.T) {
	docs := packageDocs{listPackages(t), map[string]*doc.Package{}}
	aliases := 0
	for _, listed := range docs.listed {
		if !listed.public() {
			continue
		}
		p := docs.load(t, listed.ImportPath)
		for _, typ := range p.Types {
			if aliasTarget(typ) == "" {
				continue
			}
			aliases++
			name := typeName{p.ImportPath, typ.Name}
			if want := docs.definition(t, name); !slices.Contains(docLinks(p, typ.Doc), want) {
				t.Errorf("the comment of %s lacks the link [%s]", name, want)
			}
		}
	}
	if aliases == 0 {
		t.Error("found no aliases")
	}
}

type typeName struct{ importPath, name string }

func (n typeName) String() string { return n.importPath + "." + n.name }

// packageDocs parses the documentation of the module's packages on demand.
type packageDocs struct {
	listed []goPackage
	loaded map[string]*doc.Package
}

// definition follows aliases until it reaches a defined type or leaves the module.
func (d packageDocs) definition(t *testing.T, n typeName) typeName {
	if !strings.HasPrefix(n.importPath, module) {
		return n
	}
	p := d.load(t, n.importPath)
	i := slices.IndexFunc(p.Types, func(typ *doc.Type) bool { return typ.Name == n.name })
	if i < 0 {
		t.Fatalf("go doc does not show %s", n)
	}
	target := aliasTarget(p.Types[i])
	if target == "" {
		return n
	}
	links := docLinks(p, "["+target+"]")
	if len(links) == 0 {
		t.Fatalf("%s is an alias of %s, which go doc cannot resolve", n, target)
	}
	return d.definition(t, links[0])
}

func (d packageDocs) load(t *testing.T, importPath string) *doc.Package {
	if p := d.loaded[importPath]; p != nil {
		return p
	}
	i := slices.IndexFunc(d.listed, func(p goPackage) bool { return p.ImportPath == importPath })
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range d.listed[i].GoFiles {
		path := strings.TrimPrefix(importPath, module) + "/" + name
		file, err := parser.ParseFile(positions, path, regularFile(t, path),
			parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if !ast.IsGenerated(file) {
			files = append(files, file)
		}
	}
	p, err := doc.NewFromFiles(positions, files, importPath)
	if err != nil {
		t.Fatal(err)
	}
	d.loaded[importPath] = p
	return p
}

// aliasTarget returns the right-hand side of an alias, or "" for a defined type.
func aliasTarget(typ *doc.Type) string {
	spec := typ.Decl.Specs[0].(*ast.TypeSpec)
	if !spec.Assign.IsValid() {
		return ""
	}
	return types.ExprString(spec.Type)
}

// docLinks returns the targets of the links that go doc recognises in a comment of package p.
func docLinks(p *doc.Package, text string) (targets []typeName) {
	printer := p.Printer()
	printer.DocLinkURL = func(link *comment.DocLink) string {
		if link.Recv == "" {
			targets = append(targets, typeName{cmp.Or(link.ImportPath, p.ImportPath), link.Name})
		}
		return ""
	}
	printer.HTML(p.Parser().Parse(text))
	return targets
}
