package localnode

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
)

// chain creates a choir up directory for the given shops, and changes to one of its subdirectories.
func chain(t *testing.T, shops ...string) (dir string) {
	dir = t.TempDir()
	list := "shops:\n"
	for _, name := range shops {
		list += "  - {name: " + name + ", file: exports/of-" + strings.ToUpper(name) + "S}\n"
		put(t, filepath.Join(dir, "nodes", name+".yaml"), "name: "+name+"\ndir: "+name)
	}
	put(t, filepath.Join(dir, "shops.yaml"), list)
	put(t, filepath.Join(dir, "coordinator.yaml"), "")
	t.Chdir(filepath.Join(dir, "nodes"))
	t.Setenv("CHOIR_NODE", "")
	t.Setenv("CHOIR_NAME", "")
	return dir
}

func put(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestFlagsChooseAShop(t *testing.T) {
	dir := chain(t, "north", "south")
	own := client.ContextFlag{Context: filepath.Join(dir, "context")}
	other := client.ContextFlag{Context: t.TempDir()}
	for _, c := range []struct {
		flag Flag
		want string // the node's name, or a part of the error
	}{
		{Flag{}, "north"},
		{Flag{Node: "South"}, "south"},
		{Flag{Config: "south.yaml"}, "south"},
		{Flag{ContextFlag: own, Node: "south"}, "south"},
		{Flag{Node: "../nodes/south"}, "has no node named"},
		{Flag{Node: "north", Config: "south.yaml"}, "cannot be used together"},
		{Flag{ContextFlag: other, Node: "south"}, "is not in such a directory"},
	} {
		f, err := c.flag.ReadConfig()
		if err == nil && f.Name != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v gives node %q, error %v; want %s", c.flag, f.Name, err, c.want)
		}
	}
	t.Setenv("CHOIR_NODE", "north.yaml")
	if f, err := (Flag{Config: "north.yaml", Node: "south"}).ReadConfig(); f.Name != "south" {
		t.Errorf("the environment beats --node: %q, %v", f.Name, err)
	}
}

// The directory provides the context only after choir up, because the output of choir try may be
// meant for another federation.
func TestOnlyAStartedFolderGivesTheContext(t *testing.T) {
	dir := chain(t, "north")
	if got, err := (Flag{}).Dir(); got != filepath.Join(dir, "context") {
		t.Errorf("the context is %s, %v", got, err)
	}
	if err := os.Remove(filepath.Join(dir, "coordinator.yaml")); err != nil {
		t.Fatal(err)
	}
	if got, _ := (Flag{}).Dir(); strings.HasPrefix(got, dir) {
		t.Errorf("before choir up the context is %s", got)
	}
}

func TestAFileGoesToTheShopThatItIsNamedAfter(t *testing.T) {
	dir := chain(t, "north", "south", "south-west", "shop1", "shop12")
	for file, want := range map[string]string{
		"exports/of-SOUTHS":       "south", // the file listed for the shop
		"south2.csv":              "south",
		"Orders South 12-30.xlsx": "south",
		"south_west.csv":          "south-west",
		"southwest.csv":           "",
		"shop12-to-north.csv":     "",
		"north-to-south.csv":      "",
		"of-NORTHS 2.csv":         "north", // named like the listed file
		"shop1-2026.csv":          "shop1",
		"shop12.csv":              "shop12",
		"shop13.csv":              "",
	} {
		var flag Flag
		var probeErr strings.Builder
		put(t, filepath.Join(dir, file), "")
		err := flag.ChooseNodeFor(&cli.Terminal{Err: &probeErr}, filepath.Join(dir, file))
		if flag.Node != want || (err != nil) != (want == "") ||
			err == nil && !strings.Contains(probeErr.String(), "node "+want+";") {
			t.Errorf("%s goes to %s, want %s: %s", file, flag.Node, want, probeErr.String())
		}
	}
}

func TestAShopIsAlsoKnownByItsFilesName(t *testing.T) {
	dir := chain(t, "shop-1", "shop-2")
	put(t, filepath.Join(dir, "shops.yaml"),
		"shops: [{name: shop-1, file: 北京.csv}, {name: shop-2, file: 上海.csv.gz}]")
	byFlag, byFile := Flag{Node: "上海"}, Flag{}
	quiet := &cli.Terminal{Err: io.Discard}
	err := cmp.Or(byFlag.ChooseNode(quiet), byFile.ChooseNodeFor(quiet, "上海-12-30.csv"))
	if err != nil || byFlag.Node != "shop-2" || byFile.Node != "shop-2" {
		t.Errorf("--node gives %q, and the file %q: %v", byFlag.Node, byFile.Node, err)
	}
}
