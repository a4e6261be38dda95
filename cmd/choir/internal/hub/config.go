package hub

import (
	"cmp"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Config specifies where models are downloaded from and where they are cached.
type Config struct {
	Endpoint string // base URL of the hub
	Token    string // optional access token; sent only to Endpoint
	// TokenFile is the optional path of a file with an access token. It is read only if Token is
	// empty and the hub rejects a request.
	TokenFile string
	Cache     string // cache directory; empty if the user has no home directory
	Offline   bool   // if true, use only the cache
	// IdleTimeout is how long a request may receive no data before it is cancelled. 0 means one
	// minute.
	IdleTimeout time.Duration
	// BeforeRetry is an optional callback that can tell the user why a request is repeated. It
	// receives the proposed wait, and returns the time to wait.
	BeforeRetry func(wait time.Duration, cause error) time.Duration
}

// offlineCause tells the user why Config.Offline is true.
const offlineCause = "TRANSFORMERS_OFFLINE or HF_HUB_OFFLINE is set"

// FromEnvironment builds a Config from the environment variables that Python's huggingface_hub
// uses.
func FromEnvironment(getenv func(string) string) Config {
	isTrue := func(value string) bool {
		return slices.Contains([]string{"1", "ON", "YES", "TRUE"}, strings.ToUpper(value))
	}
	caches := cmp.Or(getenv("XDG_CACHE_HOME"), "~/.cache")
	home := cmp.Or(getenv("HF_HOME"), caches+"/huggingface")
	cache := cmp.Or(getenv("HF_HUB_CACHE"), getenv("HUGGINGFACE_HUB_CACHE"), home+"/hub")
	c := Config{
		Endpoint: strings.TrimRight(cmp.Or(getenv("HF_ENDPOINT"), "https://huggingface.co"), "/"),
		Token:    strings.TrimSpace(getenv("HF_TOKEN")),
		Cache:    expand(cache, getenv),
		Offline:  isTrue(cmp.Or(getenv("HF_HUB_OFFLINE"), getenv("TRANSFORMERS_OFFLINE"))),
	}
	if !isTrue(getenv("HF_HUB_DISABLE_IMPLICIT_TOKEN")) {
		c.TokenFile = expand(cmp.Or(getenv("HF_TOKEN_PATH"), home+"/token"), getenv)
	}
	if seconds, err := strconv.ParseUint(getenv("HF_HUB_DOWNLOAD_TIMEOUT"), 10, 16); err == nil {
		c.IdleTimeout = time.Duration(seconds) * time.Second
	}
	return c
}

var variablePattern = regexp.MustCompile(`\$(\w+|\{\w+\})`)

// expand expands a leading ~ or ~USER in a path, and any environment variables that are set.
// Python's huggingface_hub does the same. This is needed because no shell expands a path that comes
// from a systemd unit or an .env file. expand returns "" if the home directory is unknown.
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

// homeOf returns a user's home directory, or "" if it is unknown. An empty name means the current
// user.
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
