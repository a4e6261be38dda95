// Package nodetest provides the schemas, rows, models and assertions that are shared by the tests
// of the node, its store and its prediction server.
package nodetest

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/privacy/seal"

	"filippo.io/age"
)

// Schema returns a small test schema named "toy", which has numeric, category and boolean columns.
func Schema(t testing.TB) *schemas.Schema {
	t.Helper()
	return ParseSchema(t, `{"name":"toy","unit":"row","label":"y","ignore":["note"],"columns":[
		{"name":"age","kind":"numeric","min":0,"max":120},
		{"name":"income","kind":"numeric","min":0,"max":1e6,"longTail":true,"required":true},
		{"name":"colour","kind":"category","categories":["red","green","blue"]},
		{"name":"member","kind":"boolean"},
		{"name":"y","kind":"boolean","required":true}]}`)
}

func ParseSchema(t testing.TB, text string) *schemas.Schema {
	t.Helper()
	s, err := schemas.ParseSchema([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Header is the first line of a CSV file with the toy schema.
const Header = "age,income,colour,member,y\n"

// CSV returns the text of a CSV file with n valid rows of the toy schema.
func CSV(n int) string {
	var b strings.Builder
	b.WriteString(Header)
	for i := range n {
		fmt.Fprintf(&b, "%d,%d.5,%s,%v,%v\n", i%120, i*7%100_000, []string{"red", "green", "blue"}[i%3],
			i%2 == 0, i%5 < 2)
	}
	return b.String()
}

// WantError fails the test unless err is not nil and its message contains all of the texts.
func WantError(t testing.TB, err error, texts ...string) {
	t.Helper()
	if err == nil {
		t.Errorf("got no error, want one that contains %q", texts)
		return
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("error %q does not contain %q", err, text)
		}
	}
}

func WriteFile(t testing.TB, path string, body []byte) {
	t.Helper()
	if err := os.WriteFile(path, body, 0o600); err != nil {
		t.Fatal(err)
	}
}

// GrownSchema returns the toy schema with wider numeric ranges and an extra colour at the start of
// the category list.
func GrownSchema(t testing.TB) *schemas.Schema {
	t.Helper()
	s := Schema(t)
	s.Columns[0].Max, s.Columns[1].Max = 150, 2e6
	s.Columns[2].Categories = []string{"pink", "red", "green", "blue"}
	return s
}

// LockPair returns an age recipient and the matching identity for decryption.
func LockPair(t *testing.T) (seal.Lock, seal.Unlock) {
	t.Helper()
	//lint:ignore SA1019 stored keys and the protocol use X25519
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return seal.Lock{Recipients: []string{id.Recipient().String()}},
		seal.Unlock{Identities: id.String()}
}

// ReadFiles reads all files below a directory.
func ReadFiles(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	out := map[string][]byte{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			out[path], err = os.ReadFile(path)
		}
		return err
	})
	if err != nil || len(out) == 0 {
		t.Fatalf("read %d files, error: %v", len(out), err)
	}
	return out
}

// CopyFiles copies a directory tree and returns the destination path. Tests use it to capture the
// files that a process would leave behind if it were killed at that moment.
func CopyFiles(t *testing.T, from, to string) string {
	t.Helper()
	for path, body := range ReadFiles(t, from) {
		path = to + path[len(from):]
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		WriteFile(t, path, body)
	}
	return to
}
