package datacmd

import (
	"fmt"
	"io"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/node/store"
)

// printTrainedModels lists the releases and jobs whose models were trained on a customer's rows.
func printTrainedModels(w io.Writer, node string, o *store.Owned) {
	switch {
	case o.Count() == 0:
		return
	case o.ReleasesUnknown != "":
		fmt.Fprintf(w, "cannot determine which releases were trained on these rows (%s); run choir "+
			"audit trace --node %s to list all releases trained on this node's data\n", o.ReleasesUnknown,
			node)
	case len(o.Releases)+len(o.UncertainReleases) == 0:
		fmt.Fprintln(w, "no release was trained on these rows")
	case len(o.Releases) > 0:
		fmt.Fprintf(w, "releases trained on these rows: %s\nerasure does not change these releases; to "+
			"replace them, recall the releases and train the model again\n", releaseNames(o.Releases))
	}
	if len(o.UncertainReleases) > 0 {
		fmt.Fprintf(w, "releases that may have been trained on these rows: %s (they may be copies of "+
			"older models; this cannot be checked, because the audit log does not record the older "+
			"models' weights)\n",
			releaseNames(o.UncertainReleases))
	}
	if len(o.Jobs) > 0 {
		fmt.Fprintf(w, "jobs with stored models trained on these rows: %s; an operator can remove "+
			"these models (but not releases) with %s\n", strings.Join(o.Jobs, ", "),
			advice.Choir("job delete JOB"))
	}
}

func releaseNames(releases []store.OwnedRelease) string {
	var names []string
	for _, r := range releases {
		names = append(names, fmt.Sprintf("%s@%d", r.Model, r.Version))
	}
	return strings.Join(names, ", ")
}
