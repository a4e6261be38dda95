package setting

import (
	"fmt"
	"regexp"
)

// namePattern matches valid names of nodes, coordinators, jobs and models. They are safe in file
// names and URLs.
var namePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// CheckName returns an error if the name is not safe to use in file names and URLs.
func CheckName(name string) error {
	if !namePattern.MatchString(name) {
		return fmt.Errorf("%q: expected 1 to 63 characters from a-z, 0-9, '.', '_' and '-', starting "+
			"with a letter or digit", name)
	}
	return nil
}
