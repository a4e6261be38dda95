package encoderloader

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/platform/pause"
	"choir.example/internal/textencoder"
	"choir.example/internal/textencoder/hub"
	"choir.example/internal/usererr"
)

// source is where an encoder comes from.
type source struct {
	name   string // for schemas that leave this machine
	folder string // empty for a model of the hub
}

// locate reads the key encoder. It names a folder if there is one, or if no hub has such names.
func locate(name, dir string) source {
	folder := filepath.FromSlash(name)
	if !filepath.IsAbs(folder) {
		folder = filepath.Join(dir, folder)
	}
	if hub.IsName(name) && !cli.Exists(folder) {
		return source{name: name}
	}
	if abs, err := filepath.Abs(folder); err == nil {
		folder = abs
	}
	return source{name: filepath.Base(folder), folder: folder}
}

// read returns choir's file of the encoder.
func (s source) read(ctx context.Context, t *cli.Terminal) ([]byte, error) {
	folder := s.folder
	if folder == "" {
		var err error
		if folder, err = fetch(ctx, t, s.name); folder == "" {
			return nil, err
		}
		if err != nil {
			fmt.Fprintf(t.Err, "warning: the cache may have only a part of %s, which can give other "+
				"vectors: %v\n", s.name, err)
		}
	}
	if info, err := os.Stat(folder); err != nil || !info.IsDir() {
		if full := hub.FullName(s.name); full != "" {
			return nil, usererr.WithHint(errors.New("there is no such folder, and a model's name begins "+
				"with its owner"), usererr.DidYouMean(full))
		}
		return nil, usererr.WithHint(errors.New("there is no folder "+folder),
			"name a folder of sentence-transformers, or a model such as "+hub.Supported[0])
	}
	for _, warning := range textencoder.CompatibilityWarnings(os.DirFS(folder)) {
		fmt.Fprintf(t.Err, "warning: encoder %s: %s; vectors may differ from the original's\n",
			s.name, warning)
	}
	cache := userCache()
	if file := cache.byFolder(folder); file != nil {
		return file, nil
	}
	if s.folder == "" {
		if err := hub.Verify(folder); err != nil {
			return nil, err
		}
	}
	stamp := fingerprint(folder)
	file, err := textencoder.Convert(os.DirFS(folder), textencoder.Int8)
	if err != nil {
		return nil, err
	}
	cache.store(folder, stamp, file)
	return file, nil
}

// fetch returns the folder of a model in the hub's cache.
func fetch(ctx context.Context, t *cli.Terminal, name string) (string, error) {
	meter := cli.NewMeter(t.Err, "fetch "+name)
	defer meter.Finish()
	c := hub.FromEnvironment(os.Getenv)
	c.Wait = func(ctx context.Context, d time.Duration, cause error) error {
		fmt.Fprintf(t.Err, "fetch %s: %v; trying again in %v\n", name, cause, d)
		return pause.For(ctx, d)
	}
	return hub.Fetch(ctx, c, name, meter.Bytes)
}

// withHint adds a hint to an error of read.
func withHint(err error) error {
	var has *usererr.Hinted
	var damaged *hub.DamagedError
	switch {
	case errors.As(err, &has):
		return usererr.WithHint(err, has.Hint)
	case errors.As(err, &damaged):
		return usererr.WithHint(err, "other programs share this cache, so choir deletes nothing in it; "+
			"to download the file again, delete "+strings.Join(damaged.Paths, " and ")+
			", and repeat the command")
	case errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, hub.ErrUnreachable):
		return usererr.WithHint(err, "run the command again to resume; without a way to the hub, set "+
			"HF_ENDPOINT to a mirror, or copy the model's folder here and name it as the encoder")
	}
	return usererr.WithHint(err, "choir supports "+strings.Join(hub.Supported, ", ")+
		", and folders of sentence-transformers that are built like them")
}

// RelativeTo returns the key encoder for a schema in the directory to, given the key as seen from
// dir. Only a folder's name changes.
func RelativeTo(to, name, dir string) string {
	folder := locate(name, dir).folder
	if name == "" || folder == "" {
		return name
	}
	if hub.FullName(name) != "" && name == path.Base(name) && !cli.Exists(folder) {
		return name // a model without its owner, which read refuses with the full name
	}
	if locate(name, to).folder == folder && !filepath.IsAbs(name) {
		return name
	}
	abs, _ := filepath.Abs(to) // without it, Rel fails
	rel, err := filepath.Rel(abs, folder)
	if err != nil {
		return folder
	}
	if filepath.IsLocal(rel) {
		rel = "./" + rel // not the name of a hub's model
	}
	return filepath.ToSlash(rel)
}
