package datacmd

import (
	"fmt"
	"io"
	"strings"

	"choir.example/node/store"
)

// printTrainedModels names the releases and jobs whose models were trained on a customer's rows.
func printTrainedModels(w io.Writer, node string, o *store.Owned) {
	switch {
	case o.Count() == 0:
		return
	case o.ReleasesUnknown != "":
		fmt.Fprintf(w, "no coordinator said which releases have learnt from these rows (%s); "+
			"choir audit trace --node %s lists all that have learnt from this node\n", o.ReleasesUnknown,
			node)
	case len(o.Releases)+len(o.DoubtfulReleases) == 0:
		fmt.Fprintln(w, "no release has learnt from these rows")
	case len(o.Releases) > 0:
		fmt.Fprintf(w, "releases that have learnt from these rows: %s\nerasure does not change them; "+
			"recall and retraining do\n", releaseNames(o.Releases))
	}
	if len(o.DoubtfulReleases) > 0 {
		fmt.Fprintf(w, "releases that may have learnt from them, as copies of older models whose "+
			"weights the audit log lacks: %s\n", releaseNames(o.DoubtfulReleases))
	}
	if len(o.Jobs) > 0 {
		fmt.Fprintf(w, "jobs whose stored models have learnt from them: %s; choir job delete removes "+
			"those that are no releases\n", strings.Join(o.Jobs, ", "))
	}
}

func releaseNames(releases []store.OwnedRelease) string {
	var names []string
	for _, r := range releases {
		names = append(names, fmt.Sprintf("%s@%d", r.Model, r.Version))
	}
	return strings.Join(names, ", ")
}
