package daemon

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/config/yamlfile"
)

// file is a configuration with a log level and one other setting.
type file struct {
	Level   string `yaml:"level"`
	Uploads int    `yaml:"uploads"`
}

func readFile(path string) (f file, err error) {
	if err = yamlfile.Read(path, &f); err == nil {
		err = LogKeys{"text", f.Level}.Check()
	}
	return f, err
}

const fileText = "level: %s\nuploads: %d\n"

// A reload applies the log level and reports the other keys that changed. An invalid file changes
// nothing.
func TestReload(t *testing.T) {
	path := filepath.Join(t.TempDir(), "c1.yaml")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	read := func() (any, error) { return readFile(path) }
	write(fmt.Sprintf(fileText, "info", 16))
	old, err := readFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var said bytes.Buffer
	log, level, err := LogKeys{"text", old.Level}.Start(&said)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, text string
		level      slog.Level
		said       string
	}{
		{"a new level", fmt.Sprintf(fileText, "debug", 16), slog.LevelDebug,
			`msg="configuration reloaded" level=debug`},
		{"a key for the next start", fmt.Sprintf(fileText, "warn", 17), slog.LevelWarn,
			`take effect after a restart" keys=uploads`},
		{"an unknown key", "nmae: c1\n", slog.LevelWarn,
			`keeping the current settings" error="` + path + `:1: unknown key`},
		{"an unknown level", fmt.Sprintf(fileText, "loud", 16), slog.LevelWarn,
			"keeping the current settings"},
	} {
		said.Reset()
		write(c.text)
		reload(log, level, old, read)
		if level.Level() != c.level {
			t.Errorf("%s: level %v, want %v", c.name, level.Level(), c.level)
		}
		if !strings.Contains(said.String(), c.said) {
			t.Errorf("%s: said %q, want %q", c.name, said.String(), c.said)
		}
	}
}

// With "log: json", each line is one JSON object.
func TestLogFormats(t *testing.T) {
	var out bytes.Buffer
	log, _, err := LogKeys{"json", "warn"}.Start(&out)
	if err != nil {
		t.Fatal(err)
	}
	log.Info("not this")
	log.Warn("this", "round", 7)
	var line struct {
		Msg   string
		Round int
	}
	if err := json.Unmarshal(out.Bytes(), &line); err != nil || line.Msg != "this" || line.Round != 7 {
		t.Errorf("%q: %v", out.String(), err)
	}
	for _, bad := range []LogKeys{{"xml", "info"}, {"", "info"}, {"text", ""}, {"text", "INFO"}} {
		if _, _, err := bad.Start(&out); err == nil {
			t.Errorf("%+v passes", bad)
		}
	}
}
