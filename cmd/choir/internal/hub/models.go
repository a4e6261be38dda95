package hub

import (
	"path"
	"strings"
)

// Supported lists the models whose output has been verified against sentence-transformers.
var Supported = []string{"sentence-transformers/all-MiniLM-L6-v2",
	"sentence-transformers/all-MiniLM-L12-v2", "intfloat/e5-small-v2", Multilingual}

// Multilingual is the supported model that handles languages other than English.
const Multilingual = "sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2"

// IsEnglish reports whether the named encoder is known to support only English.
func IsEnglish(name string) bool {
	name, _, _ = strings.Cut(name, "@")
	full := FullName(name)
	return full != "" && full != Multilingual
}

// FullName returns the full name (OWNER/MODEL) of a supported model, or "" if no model matches the
// given name. Only the MODEL part is compared, ignoring case.
func FullName(name string) string {
	for _, full := range Supported {
		if strings.EqualFold(path.Base(full), path.Base(name)) {
			return full
		}
	}
	return ""
}
