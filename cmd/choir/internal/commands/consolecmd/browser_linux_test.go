package consolecmd

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestTheURLIsNotOnTheBrowsersCommandLine(t *testing.T) {
	const url = "http://127.0.0.1:1/open/SECRET"
	home := t.TempDir()
	bin := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("PATH", bin)
	wantNoPage := func() {
		t.Helper()
		if left, err := os.ReadDir(home); err != nil || len(left) > 0 {
			t.Errorf("left %v, %v", left, err)
		}
	}
	if _, err := openBrowser(url); err == nil {
		t.Error("opened a browser without a launcher")
	}
	wantNoPage()

	pipe := filepath.Join(bin, "arguments")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	launcher := "#!/bin/sh\nprintf %s \"$*\" > '" + pipe + "'\n"
	if err := os.WriteFile(filepath.Join(bin, "xdg-open"), []byte(launcher), 0o700); err != nil {
		t.Fatal(err)
	}
	removePage, err := openBrowser(url)
	if err != nil {
		t.Fatal(err)
	}
	arguments, err := os.ReadFile(pipe)
	path := string(arguments)
	if err != nil || strings.Contains(path, "SECRET") || filepath.Dir(path) != home {
		t.Fatalf("the launcher got %q, %v", path, err)
	}
	page, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(page), "url="+url) {
		t.Fatalf("the page is %q, %v", page, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the page is not private: %v, %v", info, err)
	}
	removePage()
	wantNoPage()
}
