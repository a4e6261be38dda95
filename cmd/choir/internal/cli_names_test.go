package internal_test

import (
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
)

func TestTablesShowNamesButKeepData(t *testing.T) {
	const id = "u5317-u4eac-u5e97"
	var b strings.Builder
	for _, table := range []*cli.Table{cli.NewTable("NODE", "ROWS"),
		cli.NewDataTable("NODE", "ROWS")} {
		table.Add(id, 1)
		table.Add("north", 2)
		if err := table.Print(&b, ""); err != nil {
			t.Fatal(err)
		}
	}
	if err := cli.PrintJSON(cli.ShowNames(&b), id); err != nil {
		t.Fatal(err)
	}
	want := "NODE    ROWS\n北京店  1\nnorth   2\n" +
		"NODE               ROWS\n" + id + "  1\nnorth              2\n" + `"` + id + "\"\n"
	if b.String() != want {
		t.Errorf("got\n%sexpected\n%s", &b, want)
	}
}
