package internal_test

import (
	"io"
	"os"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/tableimport"
)

func TestAShopsLineGivesDefaults(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"coordinator.yaml": "", "shops.yaml": `shops:
  - {name: north, file: north.csv}
  - {name: west, file: west.xlsx, read: {sheet: Orders, skip_bad: 3, as_is: true}}`} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile("west-2.xlsx", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	type flags = rowsfile.Flags
	for _, c := range []struct {
		given tableimport.Command
		want  flags
	}{
		{tableimport.Command{File: "west-2.xlsx"}, flags{Sheet: "Orders", SkipBad: 3}},
		{tableimport.Command{File: "west-2.xlsx", Flags: flags{Sheet: "May"}}, flags{Sheet: "May", SkipBad: 3}},
		{tableimport.Command{File: "west-2.xlsx", TableFlag: tableimport.TableFlag{Table: "stock"}}, flags{}},
		{tableimport.Command{File: "north-2.csv"}, flags{}},
	} {
		err := c.given.ChooseNode(&cli.Terminal{Err: io.Discard})
		if err != nil || c.given.Flags != c.want {
			t.Errorf("%s is read with %+v, %v; want %+v", c.given.File, c.given.Flags, err, c.want)
		}
	}
}
