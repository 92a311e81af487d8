package ask

import (
	"fmt"
	"io"
	"os"
	"strings"
)

// maxSecretBytes limits a secret's file. The longest, AWS session tokens, have a few KiB.
const maxSecretBytes = 64 << 10

// Secret returns the value of the variable name, or the content of the file that name_FILE names.
func Secret(env func(string) (string, bool), name string) (string, error) {
	value, _ := env(name)
	path, _ := env(name + "_FILE")
	switch {
	case path == "":
		return value, nil
	case value != "":
		return "", fmt.Errorf("%s and %[1]s_FILE are both set: remove one", name)
	}
	value, err := ReadSecret(path)
	if err != nil {
		return "", fmt.Errorf("%s_FILE: %w", name, err)
	}
	return value, nil
}

// ReadSecret returns the only line of a file, without the byte order mark and white space that
// editors add. An empty file is an error: taking it as "not set" would turn authentication off.
func ReadSecret(path string) (string, error) {
	secret, err := ReadSecrets(path)
	if strings.ContainsAny(secret, "\r\n") {
		return "", fmt.Errorf("%s has several lines: it must hold only the secret, on one line", path)
	}
	return secret, err
}

// ReadSecrets is ReadSecret for a file that may have several lines.
func ReadSecrets(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxSecretBytes+1))
	secret := strings.TrimSpace(strings.TrimPrefix(string(text), "\ufeff"))
	switch {
	case err != nil:
		return "", err
	case len(text) > maxSecretBytes:
		return "", fmt.Errorf("%s is larger than 64 KiB: it must hold only the secret", path)
	case secret == "":
		return "", fmt.Errorf("%s is empty: write the secret into it", path)
	case strings.ContainsRune(secret, 0):
		return "", fmt.Errorf("%s is binary or UTF-16: save the secret as UTF-8 text", path)
	}
	return secret, nil
}
