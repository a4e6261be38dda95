package encoderloader

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/hub"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
)

var quiet = &cli.Terminal{Out: io.Discard, Err: io.Discard}

func ownCaches(t *testing.T) {
	for _, key := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData", "HF_HUB_CACHE"} {
		t.Setenv(key, t.TempDir())
	}
	t.Setenv("HF_HUB_OFFLINE", "1")
}

func schemaWith(encoder string) *schemas.Schema {
	return &schemas.Schema{Name: "q", Unit: "question", Label: "urgent", Columns: []schemas.Column{
		{Name: "text", Kind: schemas.Text, Encoder: encoder}, {Name: "urgent", Kind: schemas.Boolean}}}
}

func resolved(t *testing.T, s *schemas.Schema, dir string) *schemas.Schema {
	t.Helper()
	got, files, err := Resolve(t.Context(), quiet, s, dir)
	if err != nil || files.CheckComplete(got) != nil {
		t.Fatal(err, files.CheckComplete(got))
	}
	return got
}

func TestResolvedSchemaHasNoPath(t *testing.T) {
	ownCaches(t)
	folder := encodertest.Dir(t, 1)
	given := schemaWith(folder)
	_, file := encodertest.New(t, 1)
	c := resolved(t, given, "elsewhere").Columns[0]
	if c.Encoder != filepath.Base(folder) || c.Digest != vectors.Digest(file) || c.Dim != 32 {
		t.Errorf("got %+v", c)
	}
	if given.Columns[0].Digest != "" {
		t.Error("the given schema has changed")
	}
}

func TestCacheFollowsTheFolder(t *testing.T) {
	ownCaches(t)
	folder := encodertest.Dir(t, 1)
	first := resolved(t, schemaWith(folder), "")
	cached := userCache().byFolder(folder)
	if vectors.Digest(cached) != first.Columns[0].Digest {
		t.Fatal("the converted file is not cached")
	}
	resolved(t, first, "nowhere") // found by its digest alone

	path := filepath.Join(string(userCache()), first.Columns[0].Digest)
	if err := os.WriteFile(path, bytes.ToUpper(cached), 0o600); err != nil {
		t.Fatal(err)
	}
	if resolved(t, schemaWith(folder), "").Digest() != first.Digest() {
		t.Error("a damaged cache has changed the encoder")
	}

	pooling := filepath.Join(folder, "1_Pooling", "config.json")
	if err := os.WriteFile(pooling, []byte(`{"pooling_mode":"cls"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if resolved(t, schemaWith(folder), "").Digest() == first.Digest() {
		t.Error("the cache hides a change of the folder")
	}
	ownCaches(t)
	_, _, err := Resolve(t.Context(), quiet, first, filepath.Dir(folder))
	if err == nil || !strings.Contains(err.Error(), "has digest") {
		t.Errorf("another encoder of that name: %v", err)
	}
}

func TestTheHintRepairsADamagedCache(t *testing.T) {
	ownCaches(t)
	commit, files := strings.Repeat("c", 40), encodertest.Folder(1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f := files[strings.TrimPrefix(r.URL.Path, "/acme/tiny/resolve/"+commit+"/")]
		if f == nil {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("X-Repo-Commit", commit)
		w.Header().Set("Etag", fmt.Sprintf("%x", sha256.Sum256(f.Data)))
		_, _ = w.Write(f.Data)
	}))
	defer server.Close()
	t.Setenv("HF_ENDPOINT", server.URL)
	t.Setenv("HF_HUB_OFFLINE", "0")
	given := schemaWith("acme/tiny@" + commit)
	want := resolved(t, given, "")

	weights := filepath.Join(os.Getenv("HF_HUB_CACHE"), "models--acme--tiny", "snapshots", commit,
		"model.safetensors")
	if _, err := os.Readlink(weights); err != nil {
		tier.Unsupported(t, "without links, no blob names a file's hash")
	}
	if err := os.WriteFile(weights, []byte("rot"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, err := Resolve(t.Context(), quiet, given, "")
	hinted, is := err.(*usererr.Hinted)
	if !is {
		t.Fatalf("got %v, want a hint", err)
	}
	_, path, _ := strings.Cut(hinted.Hint, "again, delete ")
	if err := os.Remove(strings.TrimSuffix(path, ", then run the command again")); err != nil {
		t.Fatal(hinted.Hint, err)
	}
	if got := resolved(t, given, ""); got.Digest() != want.Digest() {
		t.Errorf("got %+v, want %+v", got.Columns[0], want.Columns[0])
	}
}

func TestARevisionKeepsItsLanguage(t *testing.T) {
	if !hub.IsEnglish(hub.Supported[0]+"@refs/pr/1") || hub.IsEnglish(hub.Multilingual+"@v1") {
		t.Error("the revision hides the model")
	}
}

func TestRefusalListsTheSupportedModels(t *testing.T) {
	ownCaches(t)
	_, _, err := Resolve(t.Context(), quiet, schemaWith(t.TempDir()), "")
	if hinted, is := err.(*usererr.Hinted); !is || !strings.Contains(hinted.Hint, "e5-small-v2") {
		t.Errorf("got %#v", err)
	}
}

func TestANameWithoutItsOwnerGetsTheFullName(t *testing.T) {
	ownCaches(t)
	for _, full := range hub.Supported {
		short, out := filepath.Base(full), t.TempDir()
		_, _, err := Resolve(t.Context(), quiet, schemaWith(RelativeTo(out, short, ".")), out)
		hinted, is := err.(*usererr.Hinted)
		if !is || hinted.Hint != usererr.DidYouMean(full) ||
			strings.Contains(strings.TrimSuffix(err.Error(), "OWNER/MODEL"), "/") {
			t.Errorf("%s: got %v", short, err)
		}
	}
}
