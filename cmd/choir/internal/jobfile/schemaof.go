package jobfile

import (
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job"
	"choir.example/internal/usererr"
)

// SchemaOf returns the path of the schema that a job file names. It returns "" if the file names no
// schema or is an experiment file.
func SchemaOf(path string) (string, error) {
	j := job.Defaults()
	if _, err := yamlfile.ReadLines(path, &j); experimentKey(err) != "" {
		return "", nil
	} else if err != nil || j.Schema == "" {
		return "", fileError(err)
	}
	return yamlfile.Beside(path, j.Schema), nil
}

func fileError(err error) error {
	if err == nil {
		return nil
	}
	return usererr.FileError("job file", withSectionHint(err))
}
