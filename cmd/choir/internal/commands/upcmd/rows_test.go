package upcmd

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestAsIsVouchesForOneFile(t *testing.T) {
	asIs := dialects.Options{AsIs: true}
	for name, c := range map[string]struct {
		had  loaded
		want bool
	}{
		"the first file":        {loaded{}, true},
		"the same file":         {loaded{Rows: "this", Read: asIs}, true},
		"a later file":          {loaded{Rows: "earlier", Read: asIs}, false},
		"written for this file": {loaded{Rows: "earlier"}, true},
	} {
		if got := c.had.optionsFor("this", asIs).AsIs; got != c.want {
			t.Errorf("%s: as_is is %t", name, got)
		}
	}
}

// The shop has no node here, so each attempt to read its file ends in a warning.
func TestACheckedFileIsNotReadAgain(t *testing.T) {
	t.Chdir(t.TempDir())
	const rows = "shop\nNorth\n"
	north := shopsfile.Shop{Name: "north", File: "all.csv",
		Rows: &readers.Filter{Column: "shop", Values: []string{"North"}}}
	listed, _ := json.Marshal(shopsfile.File{Shops: []shopsfile.Shop{north}})
	checked := fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%x%s", sha256.Sum256([]byte(rows)),
		listed)))
	for name, c := range map[string]struct {
		rows   string
		ignore []string
		read   bool
	}{
		"unchanged":          {rows, nil, false},
		"another file":       {rows + "South\n", nil, true},
		"another shops.yaml": {rows, []string{"South"}, true},
	} {
		if err := os.WriteFile("all.csv", []byte(c.rows), 0o600); err != nil {
			t.Fatal(err)
		}
		var said strings.Builder
		ch := &chain{t: &cli.Terminal{Out: &said, Err: &said}, folder: ".", schema: &schemas.Schema{},
			listed: shopsfile.File{Shops: []shopsfile.Shop{north}, Ignore: c.ignore},
			shops:  []*shop{{Shop: north, ready: true}}, done: progress{Checked: []string{checked}}}
		if err := ch.warnOfUnlistedValues(t.Context(), nil); err != nil || (said.Len() > 0) != c.read {
			t.Errorf("%s: error %v, and it said %q", name, err, &said)
		}
	}
}

func TestHintsNameOnlyAnotherFolder(t *testing.T) {
	here, other := (&chain{folder: "./"}).inFolder(), (&chain{folder: "chain"}).inFolder()
	if here != "" || other != ", in chain" {
		t.Errorf("%q and %q", here, other)
	}
}
