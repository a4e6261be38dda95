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
	"choir.example/cmd/choir/internal/hub"
	"choir.example/internal/textencoder"
	"choir.example/internal/usererr"
)

// source is the location of an encoder: a local directory or a model on the hub.
type source struct {
	// name is the encoder's name as it is stored in the schema. It omits any local path, because
	// the schema is sent to other machines.
	name   string
	folder string // empty for a model on the hub
}

// locate resolves the name of a text encoder in a schema. The name refers to a model on the model
// hub if it is a valid hub name and no local directory has that name. Otherwise it refers to a
// local directory.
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

// read returns the encoder converted to choir's format.
func (s source) read(ctx context.Context, t *cli.Terminal) ([]byte, error) {
	folder := s.folder
	if folder == "" {
		var err error
		if folder, err = fetch(ctx, t, s.name); folder == "" {
			return nil, err
		}
		if err != nil {
			fmt.Fprintf(t.Err, "warning: the cached copy of %s may be incomplete, which can change the "+
				"vectors: %v\n", s.name, err)
		}
	}
	if info, err := os.Stat(folder); err != nil || !info.IsDir() {
		if full := hub.FullName(s.name); full != "" {
			return nil, usererr.WithHint(errors.New("there is no such directory, and a hub model name "+
				"must have the form OWNER/MODEL"), usererr.DidYouMean(full))
		}
		return nil, usererr.WithHint(errors.New("there is no directory "+folder),
			"specify a sentence-transformers directory, or a hub model such as "+hub.Supported[0])
	}
	for _, warning := range textencoder.CompatibilityWarnings(os.DirFS(folder)) {
		fmt.Fprintf(t.Err, "warning: encoder %s: %s; vectors may differ from those of the "+
			"original model\n",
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

// fetch downloads a model from the hub if necessary, and returns its directory in the hub cache.
func fetch(ctx context.Context, t *cli.Terminal, name string) (string, error) {
	meter := cli.NewMeter(t.Err, "downloading "+name)
	defer meter.Finish()
	c := hub.FromEnvironment(os.Getenv)
	c.BeforeRetry = func(wait time.Duration, cause error) time.Duration {
		fmt.Fprintf(t.Err, "download %s: %v; retrying in %v\n", name, cause, wait)
		return wait
	}
	return hub.Fetch(ctx, c, name, meter.Bytes)
}

// withHint adds a hint to an error returned by source.read.
func withHint(err error) error {
	var has *usererr.Hinted
	var damaged *hub.DamagedError
	switch {
	case errors.As(err, &has):
		return usererr.WithHint(err, has.Hint)
	case errors.As(err, &damaged):
		return usererr.WithHint(err, "other programs share this cache, so choir does not delete files "+
			"from it. To download the file again, delete "+strings.Join(damaged.Paths, " and ")+
			", then run the command again")
	case errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, hub.ErrUnreachable):
		return usererr.WithHint(err, "run the command again to resume the download. If this machine "+
			"cannot reach the hub, either (1) set HF_ENDPOINT to a mirror, or (2) copy the model's "+
			"directory to this machine and set encoder to that path")
	}
	return usererr.WithHint(err, "choir supports "+strings.Join(hub.Supported, ", ")+
		", and sentence-transformers directories with the same architectures")
}

// RelativeTo adjusts an encoder's name for a schema that moves from the directory `dir` to the
// directory `to`. A name that is a relative path is rewritten so that it still refers to the same
// place. The name of a model on the model hub is returned unchanged.
func RelativeTo(to, name, dir string) string {
	folder := locate(name, dir).folder
	if name == "" || folder == "" {
		return name
	}
	if hub.FullName(name) != "" && name == path.Base(name) && !cli.Exists(folder) {
		// The name matches a known model on the model hub, except that the OWNER/ prefix is
		// missing. No directory has this name either. Leave the name unchanged, so that the error
		// from loading the encoder can suggest the full name.
		return name
	}
	if locate(name, to).folder == folder && !filepath.IsAbs(name) {
		return name
	}
	abs, _ := filepath.Abs(to) // If Abs fails, Rel fails too, and that error is handled below.
	rel, err := filepath.Rel(abs, folder)
	if err != nil {
		return folder
	}
	if filepath.IsLocal(rel) {
		// Without the "./", the path could be mistaken for the name of a model on the model hub.
		rel = "./" + rel
	}
	return filepath.ToSlash(rel)
}
