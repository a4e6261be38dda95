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
		had  importState
		want bool
	}{
		"the first file":        {importState{}, true},
		"the same file":         {importState{Rows: "this", Read: asIs}, true},
		"a later file":          {importState{Rows: "earlier", Read: asIs}, false},
		"written for this file": {importState{Rows: "earlier"}, true},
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
		var errorReply strings.Builder
		d := &deployment{t: &cli.Terminal{Out: &errorReply, Err: &errorReply}, folder: ".",
			shopsFile: shopsfile.File{Shops: []shopsfile.Shop{north}, Ignore: c.ignore},
			shops:     []*shop{{Shop: north, ready: true}}, state: upState{Checked: []string{checked}}}
		d.jobs = []*folderJob{{deployment: d, schema: &schemas.Schema{}}}
		err := d.jobs[0].warnAboutUnlistedValues(t.Context(), nil)
		if err != nil || (errorReply.Len() > 0) != c.read {
			t.Errorf("%s: error %v, and it said %q", name, err, &errorReply)
		}
	}
}

func TestHintsNameOnlyAnotherFolder(t *testing.T) {
	here, other := (&deployment{folder: "./"}).folderSuffix(),
		(&deployment{folder: "chain"}).folderSuffix()
	if here != "" || other != ", in chain" {
		t.Errorf("%q and %q", here, other)
	}
}
