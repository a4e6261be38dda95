package hub

import (
	"cmp"
	"context"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Config says where models come from, and where they are kept.
type Config struct {
	Endpoint string // the hub's address
	Token    string // goes only to Endpoint; may be empty
	// file with the token that is used if Token is empty and the hub refuses a request; may be empty
	TokenFile string
	Cache     string // directory; empty if the user has no home
	Offline   bool   // whether only the cache is read
	// time without an answer after which a download stops; 0 means a minute
	IdleTimeout time.Duration
	// waits before a request is repeated, or returns the error of ctx; nil waits silently
	Wait func(ctx context.Context, d time.Duration, cause error) error
}

// FromEnvironment reads the variables of huggingface_hub.
func FromEnvironment(getenv func(string) string) Config {
	isSet := func(key string) bool {
		return slices.Contains([]string{"1", "ON", "YES", "TRUE"}, strings.ToUpper(getenv(key)))
	}
	caches := cmp.Or(getenv("XDG_CACHE_HOME"), "~/.cache")
	home := cmp.Or(getenv("HF_HOME"), caches+"/huggingface")
	cache := cmp.Or(getenv("HF_HUB_CACHE"), getenv("HUGGINGFACE_HUB_CACHE"), home+"/hub")
	c := Config{
		Endpoint: strings.TrimRight(cmp.Or(getenv("HF_ENDPOINT"), "https://huggingface.co"), "/"),
		Token:    strings.TrimSpace(getenv("HF_TOKEN")),
		Cache:    expand(cache, getenv),
		Offline:  isSet("HF_HUB_OFFLINE"),
	}
	if !isSet("HF_HUB_DISABLE_IMPLICIT_TOKEN") {
		c.TokenFile = expand(cmp.Or(getenv("HF_TOKEN_PATH"), home+"/token"), getenv)
	}
	if seconds, err := strconv.ParseUint(getenv("HF_HUB_DOWNLOAD_TIMEOUT"), 10, 16); err == nil {
		c.IdleTimeout = time.Duration(seconds) * time.Second
	}
	return c
}

var variablePattern = regexp.MustCompile(`\$(\w+|\{\w+\})`)

// expand replaces a leading ~ or ~USER and the variables that are set, as huggingface_hub does. No
// shell has done so for a unit or an .env file. The path is empty if that home is not known.
func expand(path string, getenv func(string) string) string {
	first, rest, _ := strings.Cut(filepath.ToSlash(path), "/")
	if name, found := strings.CutPrefix(first, "~"); found {
		home := homeOf(name, getenv)
		if home == "" {
			return ""
		}
		path = filepath.Join(home, rest)
	}
	return filepath.Clean(variablePattern.ReplaceAllStringFunc(path, func(variable string) string {
		return cmp.Or(getenv(strings.Trim(variable, "${}")), variable)
	}))
}

// homeOf returns a user's home, or nothing. An empty name means the current user.
func homeOf(name string, getenv func(string) string) string {
	if name == "" {
		return cmp.Or(getenv("HOME"), getenv("USERPROFILE"))
	}
	u, err := user.Lookup(name)
	if err != nil {
		return ""
	}
	return u.HomeDir
}
