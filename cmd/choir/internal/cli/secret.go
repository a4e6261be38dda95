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

// MaxSecretBytes is the largest file of a secret. Tokens with many addresses and labels have a few
// KiB.
const MaxSecretBytes = 64 << 10

// ReadSecret reads a file that only its owner may read; "-" means standard input. label names the
// secret in errors.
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

// SecretHint says what to do when a secret's file cannot be read.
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

// AskPassphrase asks for a passphrase on the terminal without showing it. It asks twice for a new
// one.
func AskPassphrase(t *Terminal, prompt string, fresh bool) (string, error) {
	fd := int(os.Stdin.Fd())
	if !term.IsTerminal(fd) {
		return "", usererr.Usage("there is no terminal to ask for the passphrase",
			"give it in a file of mode 0600: --passphrase-file FILE")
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
	second, err := ask("once more: ")
	if err == nil && first != second {
		err = errors.New("the two passphrases differ")
	}
	return first, err
}

// BackupPassphrase reads or asks for the passphrase of a backup.
func BackupPassphrase(t *Terminal, file string, fresh bool) (string, error) {
	if file != "" {
		return ReadSecretLine("passphrase file", file)
	}
	return AskPassphrase(t, "passphrase of the backup", fresh)
}

// errDeclined is returned when a question was not answered with yes.
var errDeclined = errors.New("nothing was done")

// Confirm asks a yes-or-no question on the terminal, unless yes is true. It returns an error if the
// answer is no.
func Confirm(t *Terminal, yes bool, question string) error {
	if yes {
		return nil
	}
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return usererr.Usage("there is no terminal to ask: "+question, "add --yes if you are sure")
	}
	fmt.Fprintf(t.Err, "%s [y/N] ", question)
	line, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if err == nil && !strings.EqualFold(strings.TrimSpace(line), "y") {
		err = errDeclined
	}
	return err
}
