package simulate

import "runtime/debug"

// moduleVersion returns the version of the choir module in a program's build information, whether
// choir is the main module or a dependency.
func moduleVersion(info *debug.BuildInfo, ok bool) string {
	if ok {
		for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
			if m.Path != "choir.example" {
				continue
			}
			if m.Replace != nil {
				m = m.Replace
			}
			if m.Version != "" && m.Version != "(devel)" {
				return m.Version
			}
		}
	}
	return "development"
}
