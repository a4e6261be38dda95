package simulate

import (
	"runtime/debug"
	"testing"
)

func TestRunRecordsChoirsVersion(t *testing.T) {
	if r := resultOf(t, onRowsIn(folderWith(t, rowFiles())), RunConfig{}); r.Version == "" {
		t.Error("the result has no version")
	}
	app := debug.Module{Path: "app.example", Version: "v9.0.0"}
	for want, info := range map[string]*debug.BuildInfo{
		"v1.0.0": {Main: debug.Module{Path: "choir.example", Version: "v1.0.0"}},
		"v1.1.0": {Main: app, Deps: []*debug.Module{{Path: "choir.example", Version: "v1.1.0"}}},
		"development": {Main: app, Deps: []*debug.Module{{Path: "choir.example", Version: "v0.0.0",
			Replace: &debug.Module{Path: "../choir", Version: "(devel)"}}}},
	} {
		if got := moduleVersion(info, true); got != want {
			t.Errorf("version %s, want %s", got, want)
		}
	}
}
