package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/fedavg"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

const referenceCommand = "CHOIR_TEST_REWRITE=1 go test ./cmd/choir -run TestReference"

const referenceHead = "# Configuration reference\n\n<!-- Generated from the code by: " +
	referenceCommand + ` -->

This page lists every key in the YAML files of a [job](#job), a [node](#node) and a [coordinator](#coordinator).
[deploy/local](../../deploy/local) has an example of each. See also [schemas](schema.md#schema),
[experiments](experiments.md#the-file) and the [compatibility of settings](combinations.md).

An unknown key is an error. Paths are relative to the file. Durations are written as 500ms, 30s, 24h or 90d.
A key takes a string, unless its default or a note in brackets shows another type. A default such as 1 marks an integer,
and 1.0 any number.
`

// docs/reference/configuration.md has every key with its type, its default and the comment of its
// field.
func TestReference(t *testing.T) {
	r := &reference{T: t, sections: map[reflect.Type]string{}, topRows: map[string]bool{},
		packages: map[string][]*ast.File{}}
	r.page.WriteString(referenceHead)
	r.section("## Job", "", "Read by `choir job submit FILE`.", reflect.ValueOf(job.Defaults()))
	node, coordinator := daemonDefaults(t)
	r.section("## Node", "", "Read by `choir node --config FILE`.", reflect.ValueOf(node))
	r.section("## Coordinator", "", "Read by `choir coordinator --config FILE`.",
		reflect.ValueOf(coordinator))

	path := filepath.Join("..", "..", "docs", "reference", "configuration.md")
	if tier.Rewrite() {
		if err := os.WriteFile(path, []byte(r.page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if stored, err := os.ReadFile(path); err != nil || string(stored) != r.page.String() {
		t.Errorf("docs/reference/configuration.md is stale; run: %s", referenceCommand)
	}
}

// daemonDefaults returns the daemons' default configurations. It reads files that set only the keys
// without a fixed default, then clears those keys.
func daemonDefaults(t *testing.T) (localnode.File, coordinatorfile.File) {
	t.Helper()
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	n, err := localnode.ReadConfig(file("name: n1\ndir: n1\n"))
	if err != nil {
		t.Fatal(err)
	}
	c, err := coordinatorfile.Read(file("name: c1\ndir: c1\naddress: 127.0.0.1:7101\n"))
	if err != nil {
		t.Fatal(err)
	}
	n.Name, n.Dir, c.Name, c.Dir, c.Address = "", "", "", "", ""
	return n, c
}

// reference holds the state of the reference page while it is generated.
type reference struct {
	*testing.T
	page strings.Builder
	// the key under which each struct is described; other uses link to it
	sections map[reflect.Type]string
	topRows  map[string]bool        // the rows of each file's top level, to find shared keys
	packages map[string][]*ast.File // by import path
}

// section writes the table of a struct's keys, and then a section for each struct inside it. It
// describes each key once, and only names those that have a heading or that nodes also have.
func (r *reference) section(heading, prefix, about string, defaults reflect.Value) {
	var rows, nested, shared []string
	var later []func()
	for _, f := range yamlfile.Fields(defaults) {
		key := prefix + f.Key
		comment := r.comment(defaults.Type(), f.Key)
		if comment == "" {
			r.Errorf("the key %s has no description: comment its field in %v", key, defaults.Type())
			continue
		}
		text, stated := splitDefault(comment)
		text = markdown(sentenceStart.ReplaceAllStringFunc(text, strings.ToLower))
		value, intro := defaultOf(f, stated), ""
		if inner := structIn(f.Value); inner.IsValid() && r.sections[inner.Type()] == "" {
			r.sections[inner.Type()] = key
			if value == noDefault && strings.HasPrefix(r.typeName(f.Value.Type()), "[section]") {
				intro = strings.ToUpper(text[:1]) + text[1:] + "."
			}
			later = append(later, func() { r.section("### "+key, key+".", intro, inner) })
		}
		row := keyRow(f.Key, r.typeName(f.Value.Type()), value, text)
		switch {
		case intro != "":
			nested = append(nested, fmt.Sprintf("[`%s`](#%s)", f.Key, strings.ReplaceAll(key, ".", "")))
		case prefix == "" && r.topRows[row]:
			shared = append(shared, "`"+f.Key+"`")
		default:
			rows = append(rows, row)
		}
		if prefix == "" {
			r.topRows[row] = true
		}
	}
	fmt.Fprintf(&r.page, "\n%s\n\n", heading)
	if about != "" {
		fmt.Fprintf(&r.page, "%s\n\n", about)
	}
	if len(nested) > 0 {
		fmt.Fprintf(&r.page, "Sections: %s.\n\n", strings.Join(nested, ", "))
	}
	if len(shared) > 0 {
		fmt.Fprintf(&r.page, "These keys are the same as for a [node](#node): %s.\n\n",
			strings.Join(shared, ", "))
	}
	r.page.WriteString("| key | default | description |\n|---|---|---|\n" + strings.Join(rows, ""))
	for _, write := range later {
		write()
	}
}

// literal matches a default that shows its type, such as 20, 1e-5, 500ms, 10% or true.
var literal = regexp.MustCompile(`^(\d[\w.%-]*|true|false)$`)

// keyRow returns a key's table row. It names the type unless that is string or the default shows it.
func keyRow(key, typeName, value, text string) string {
	key = "`" + key + "`"
	switch {
	case typeName != "string" && !literal.MatchString(value):
		key += " (" + typeName + ")"
	case typeName == "number" && !strings.ContainsAny(value, ".e"):
		value += ".0"
	}
	return fmt.Sprintf("| %s | %s | %s |\n", key, value, text)
}

// structIn returns v if it is a struct, the struct that v contains, or else the zero Value.
func structIn(v reflect.Value) reflect.Value {
	switch v.Kind() {
	case reflect.Struct:
		return v
	case reflect.Slice, reflect.Map, reflect.Pointer:
		return structIn(reflect.Zero(v.Type().Elem()))
	}
	return reflect.Value{}
}

func (r *reference) typeName(t reflect.Type) string {
	switch v := reflect.Zero(t); {
	case t == yamlfile.DurationType:
		return "duration"
	case t == reflect.TypeFor[cli.Percent]():
		return "percentage"
	case t.Kind() == reflect.Struct:
		return fmt.Sprintf("[section](#%s)", strings.ReplaceAll(r.sections[t], ".", ""))
	case t.Kind() == reflect.Pointer:
		return r.typeName(t.Elem())
	case t.Kind() == reflect.Slice:
		return "list of " + r.typeName(t.Elem())
	case t.Kind() == reflect.Map:
		return "map of " + r.typeName(t.Elem())
	case t.Kind() == reflect.Interface:
		return "string, number or boolean"
	case t.Kind() == reflect.Bool:
		return "boolean"
	case v.CanInt() || v.CanUint():
		return "integer"
	case v.CanFloat():
		return "number"
	}
	return t.Kind().String()
}

// statedDefault matches the part of a comment that names a default, as in "; usually 32", and any
// sentence or link that follows it.
var statedDefault = regexp.MustCompile(
	`(?i)[;.] (?:(?:usually|default:?|the default is) (.+?)|(required))((?:; see |\. ).*)?$`)

// splitDefault divides a comment into the description and the default that it states.
func splitDefault(comment string) (text, stated string) {
	comment = strings.TrimSuffix(comment, ".")
	m := statedDefault.FindStringSubmatch(comment)
	if m == nil {
		return comment, ""
	}
	return strings.TrimSuffix(comment, m[0]) + m[3], m[1] + m[2]
}

// sentenceStart matches the capitalised first word of a comment that is written as a sentence.
var sentenceStart = regexp.MustCompile(`^(A|The|For|How|One|Whether) `)

// wholeUnits removes trailing zero units from a duration such as 24h0m0s.
var wholeUnits = strings.NewReplacer("h0m0s", "h", "m0s", "m")

const noDefault = "–"

// defaultOf returns a field's default. It prefers the value that choir sets, then the "usual"
// struct tag, then the default stated in the field's comment.
func defaultOf(f yamlfile.Field, stated string) string {
	v := f.Value
	if said := cmp.Or(f.ZeroDefault, stated); v.IsZero() && said != "" {
		return said
	}
	switch value := v.Interface().(type) {
	case time.Duration:
		return wholeUnits.Replace(value.String())
	case cli.Percent:
		return fmt.Sprintf("%d%%", v.Uint())
	}
	if v.Kind() == reflect.Struct ||
		v.IsZero() && !v.CanInt() && !v.CanUint() && !v.CanFloat() && v.Kind() != reflect.Bool {
		return noDefault
	}
	return fmt.Sprint(v.Interface())
}

// comment returns the comment of the field with the given key, in a struct or in one of its
// embedded structs.
func (r *reference) comment(t reflect.Type, key string) string {
	for _, field := range reflect.VisibleFields(t) {
		if field.Tag.Get("yaml") != key {
			continue
		}
		owner := t
		if depth := len(field.Index); depth > 1 {
			owner = t.FieldByIndex(field.Index[:depth-1]).Type
		}
		for _, f := range r.declaration(owner.PkgPath(), owner.Name()).Fields.List {
			if len(f.Names) > 0 && f.Names[0].Name == field.Name {
				return strings.Join(strings.Fields(f.Doc.Text()+f.Comment.Text()), " ")
			}
		}
	}
	return ""
}

// declaration finds a struct in the source of the package that defines it, following any aliases.
func (r *reference) declaration(importPath, name string) *ast.StructType {
	for _, file := range r.source(importPath) {
		for n := range ast.Preorder(file) {
			if spec, ok := n.(*ast.TypeSpec); ok && spec.Name.Name == name {
				if s, ok := spec.Type.(*ast.StructType); ok {
					return s
				}
				if s, ok := spec.Type.(*ast.SelectorExpr); ok { // defined as a struct from another package
					return r.declaration(importOf(file, s), s.Sel.Name)
				}
			}
		}
	}
	r.Fatalf("no declaration of %s in %s", name, importPath)
	return nil
}

// importOf returns the import path of a qualified name.
func importOf(file *ast.File, name *ast.SelectorExpr) string {
	for _, spec := range file.Imports {
		if p := strings.Trim(spec.Path.Value, `"`); strings.HasSuffix(p, fmt.Sprint("/", name.X)) {
			return p
		}
	}
	return ""
}

func (r *reference) source(importPath string) []*ast.File {
	if files, ok := r.packages[importPath]; ok {
		return files
	}
	dir := "." // package main
	if below, ok := strings.CutPrefix(importPath, "choir.example/"); ok {
		dir = filepath.Join("..", "..", below)
	}
	paths, _ := filepath.Glob(filepath.Join(dir, "*.go")) // the pattern is valid
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		if err != nil {
			r.Fatal(err)
		}
		r.packages[importPath] = append(r.packages[importPath], file)
	}
	return r.packages[importPath]
}

var pageName = regexp.MustCompile(`docs/([a-z-]+/([a-z-]+\.md)(#[a-z-]+)?)`)

// markdown converts a comment to a table cell. It links to pages, and lists the allowed values
// where the comment names the function that returns them.
func markdown(comment string) string {
	for function, choices := range map[string][]string{
		"Architectures": model.Architectures(), "Kinds": model.Kinds(), "Losses": model.Losses(),
		"Rules": fedavg.Rules(), "Strategies": fedavg.Strategies(),
	} {
		comment = strings.ReplaceAll(comment, "one of "+function,
			"one of `"+strings.Join(choices, "`, `")+"`")
	}
	comment = pageName.ReplaceAllString(comment, "[$2](../$1)")
	comment = strings.ReplaceAll(comment, "(../reference/", "(")
	return strings.NewReplacer("|", `\|`, "*", `\*`).Replace(comment)
}
