package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	"golang.org/x/term"
)

// MaxSecretBytes is the maximum number of bytes read from a secret file. Even tokens with many
// addresses and labels are only a few KiB.
const MaxSecretBytes = 64 << 10

// ReadSecret reads a secret from a file, which must be readable only by its owner. The path "-"
// means standard input. `label` is the secret's name in error messages.
func ReadSecret(label, path string) ([]byte, error) {
	if path == "-" {
		b, err := io.ReadAll(io.LimitReader(os.Stdin, MaxSecretBytes))
		if err != nil {
			return nil, fmt.Errorf("read %s from standard input: %w", label, err)
		}
		return b, nil
	}
	f, err := seal.OpenPrivate(path)
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("read %s: %w", label, err), SecretHint(err, path))
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, MaxSecretBytes))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", label, err)
	}
	return b, nil
}

// SecretHint returns the hint for an error from reading a secret file, or "" if there is no hint.
func SecretHint(err error, path string) string {
	switch {
	case errors.Is(err, os.ErrNotExist):
		return "the file does not exist; check the path"
	case errors.Is(err, os.ErrPermission):
		return "run as the user who owns " + path
	}
	return ""
}

// ReadSecretLine reads the first line of a secret.
func ReadSecretLine(label, path string) (string, error) {
	b, err := ReadSecret(label, path)
	if err != nil {
		return "", err
	}
	line, _, _ := strings.Cut(string(b), "\n")
	if line = strings.TrimRight(line, "\r"); line == "" {
		return "", fmt.Errorf("%s %s is empty", label, path)
	}
	return line, nil
}

// AskPassphrase prompts for a passphrase on the terminal without echoing it. If `fresh` is true,
// the passphrase is a new one, and the user must enter it twice.
func AskPassphrase(t *Terminal, prompt string, fresh bool) (string, error) {
	fd := int(os.Stdin.Fd())
	if !term.IsTerminal(fd) {
		return "", usererr.Usage("cannot prompt for the passphrase without a terminal",
			"put it in a file with mode 0600 and pass --passphrase-file FILE")
	}
	ask := func(text string) (string, error) {
		fmt.Fprint(t.Err, text)
		b, err := term.ReadPassword(fd)
		fmt.Fprintln(t.Err)
		return string(b), err
	}
	first, err := ask(prompt + ": ")
	if err != nil || !fresh {
		return first, err
	}
	second, err := ask("repeat the passphrase: ")
	if err == nil && first != second {
		err = errors.New("the passphrases do not match")
	}
	return first, err
}

// BackupPassphrase reads a backup's passphrase from the named file. If the file name is "", it
// prompts for the passphrase.
func BackupPassphrase(t *Terminal, file string, fresh bool) (string, error) {
	if file != "" {
		return ReadSecretLine("passphrase file", file)
	}
	return AskPassphrase(t, "backup passphrase", fresh)
}

// errDeclined is returned when the user does not confirm a prompt.
var errDeclined = errors.New("cancelled; nothing was changed")

// Confirm asks a yes-or-no question on the terminal, and returns an error if the answer is no. If
// `yes` is true (the --yes flag), it returns nil without asking.
func Confirm(t *Terminal, yes bool, question string) error {
	if yes {
		return nil
	}
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return usererr.Usage("cannot ask for confirmation without a "+
			"terminal: "+question, "add --yes if you are sure")
	}
	fmt.Fprintf(t.Err, "%s [y/N] ", question)
	line, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if err == nil && !strings.EqualFold(strings.TrimSpace(line), "y") {
		err = errDeclined
	}
	return err
}
