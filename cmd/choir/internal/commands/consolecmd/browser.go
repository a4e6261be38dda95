package consolecmd

import (
	"crypto/rand"
	"errors"
	"fmt"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"choir.example/internal/platform/osfile"
)

// openBrowser opens a secret URL in the user's default browser. Other users can read a command
// line, so the browser gets the path of a private page that redirects to the URL. The returned
// function removes that page, and may be called more than once.
func openBrowser(url string) (removePage func(), _ error) {
	dir, err := pageDir()
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "choir-console-"+rand.Text()+".html")
	removePage = func() { _ = os.Remove(path) } // a page that stays has only an expired secret
	err = writeRedirect(path, url)
	if err == nil {
		err = launch(path)
	}
	if err != nil {
		removePage()
		return nil, err
	}
	return removePage, nil
}

// pageDir returns a directory that the browser can read. On Linux, a browser from a snap can read
// neither /tmp nor hidden directories, which leaves the home directory itself.
func pageDir() (string, error) {
	if runtime.GOOS == "linux" {
		return os.UserHomeDir()
	}
	return os.TempDir(), nil
}

func writeRedirect(path, url string) error {
	f, err := osfile.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, `<!doctype html><meta http-equiv="refresh" content="0;url=%s">`+
		`<title>choir</title><a href="%[1]s">console</a>`, html.EscapeString(url))
	return errors.Join(err, f.Close())
}

// launch opens a file. It passes a path instead of a file URL, so that a launcher in WSL can
// translate it for Windows.
func launch(path string) error {
	command := []string{"xdg-open", path}
	switch runtime.GOOS {
	case "darwin":
		command[0] = "open"
	case "windows":
		command = []string{"rundll32", "url.dll,FileProtocolHandler", path}
	}
	cmd := exec.Command(command[0], command[1:]...)
	if err := cmd.Start(); err != nil {
		return err
	}
	return cmd.Process.Release() // do not wait: some launchers run until the browser exits
}
