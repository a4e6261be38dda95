package mobile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyNamedNodesLogAName(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	defer func(stderr *os.File) { os.Stderr = stderr }(os.Stderr)
	os.Stderr = file
	settings{Device: true}.deps().Log.Warn("a")
	settings{Name: "till"}.deps().Log.Warn("b")
	log, _ := os.ReadFile(file.Name())
	if !strings.Contains(string(log), "msg=a\n") || !strings.Contains(string(log), "node=till") {
		t.Errorf("log: %s", log)
	}
}
