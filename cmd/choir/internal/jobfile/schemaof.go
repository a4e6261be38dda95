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

// IsPrivate reports whether a job file asks for differential privacy. Read reports any error in it.
func IsPrivate(path string) bool {
	j := job.Defaults()
	_, err := yamlfile.ReadLines(path, &j)
	return err == nil && j.Privacy.Protects()
}

func fileError(err error) error {
	if err == nil {
		return nil
	}
	return usererr.FileError("job file", withSectionHint(err))
}
