package keyfiles

import (
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"
)

// secretFresh is how long a secret is used without a look at its file, since every request asks for it.
const secretFresh = time.Second

// Secret is a token, a password or a key in a file that may be replaced. It may be used from any goroutine.
type Secret struct {
	file *Watched[string] // nil if it cannot be read again

	mu     sync.Mutex
	value  string
	readAt time.Time
}

// WatchSecret follows a file, whose content parse turns into the secret. user is what the log calls its user.
func WatchSecret(user string, logger *slog.Logger, path string, parse func(content []byte) (string, error)) (*Secret, error) {
	file, err := Watch(user, logger, func(contents [][]byte, _ bool) (string, error) {
		secret, err := parse(contents[0])
		if err != nil {
			return "", fmt.Errorf("%s %w", path, err)
		}
		return secret, nil
	}, path)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // a pipe can be read only once
		return &Secret{value: file.keys}, nil
	}
	return &Secret{file: file}, nil
}

// Current is what the file held at most a second ago, or the last valid secret.
func (s *Secret) Current() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file != nil && time.Since(s.readAt) >= secretFresh {
		s.value, s.readAt = s.file.Current(), time.Now()
	}
	return s.value
}
