package command

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/web"
)

// addSharingFlags adds the flags for sharing the web page with a team.
func addSharingFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.String("public-url", "", "the page's `URL` at a reverse proxy, such as https://ops.example.com/redeliver/")
	f.String("link-token-file", "", "read the link's token from this `FILE`, so that it survives restarts")
	f.String("user-header", "", "take the user's name from this `HEADER` of the proxy; needs --proxy-secret-file")
	f.String("proxy-secret-file", "", "read the secret that the proxy sends in "+web.SecretHeader+" from this `FILE`")
	addActionLogFlag(cmd)
}

var (
	validSecret = regexp.MustCompile(`^[\w.~+/=-]{16,512}$`)
	validHeader = regexp.MustCompile(`^[\w-]+$`)
	// secretHeader matches the headers that would put a secret into the action log.
	secretHeader = regexp.MustCompile(`(?i)authorization|cookie|token|secret`)
)

func readSharingFlags(cmd *cobra.Command, cfg *web.Config) (err error) {
	if f := cmd.Flag("public-url"); f.Changed {
		if cfg.PublicURL, err = web.ParsePublicURL(f.Value.String()); err != nil {
			return usagef("--public-url: %w", err)
		}
	}
	header := cmd.Flag("user-header")
	cfg.UserHeader = header.Value.String()
	switch {
	case header.Changed != cmd.Flag("proxy-secret-file").Changed:
		return usagef("--user-header and --proxy-secret-file work only together, because any client can send a header: " +
			"pass both")
	case header.Changed && cfg.PublicURL == nil:
		return usagef("--user-header needs the proxy's address: add --public-url")
	case header.Changed && (!validHeader.MatchString(cfg.UserHeader) || secretHeader.MatchString(cfg.UserHeader)):
		return usagef("--user-header %q is not a header for a name: use one such as X-Forwarded-User", cfg.UserHeader)
	}
	// Read with Await, because opening a named pipe blocks until it has a writer.
	_, err = ops.Await(cmd.Context(), func() (struct{}, error) { return struct{}{}, watchSecrets(cmd, cfg) })
	if err != nil {
		return err
	}
	cfg.CommandFlags = advisedFlags(cmd)
	cfg.Actions, err = openActionLog(cmd)
	return err
}

// advisedFlags returns the flags that make a command that the page advises reach the same account and the same log.
func advisedFlags(cmd *cobra.Command) (words []string) {
	for _, name := range []string{"region", "profile", "endpoint", "action-log"} {
		if f := cmd.Flag(name); f.Changed {
			words = append(words, "--"+name, ops.ShellQuote(connerr.Redact(f.Value.String())))
		}
	}
	return words
}

// watchSecrets makes the page follow the files of its token and of the proxy's secret.
func watchSecrets(cmd *cobra.Command, cfg *web.Config) error {
	tokenFile, proxyFile := cmd.Flag("link-token-file"), cmd.Flag("proxy-secret-file")
	current := secret.Parse(func(texts []string) ([]string, error) {
		if texts[0] != "" && texts[0] == texts[1] {
			return nil, usagef("the token equals the proxy's secret, so its users could choose any name: use two secrets")
		}
		return texts, nil
	}, secretFlag(tokenFile), secretFlag(proxyFile))
	if tokenFile.Changed {
		cfg.Token = func() string { texts, _ := current(); return texts[0] }
	}
	if proxyFile.Changed {
		cfg.ProxySecret = func() string { texts, _ := current(); return texts[1] }
	}
	_, err := current()
	return err
}

// secretFlag returns the source of the file that a flag names. Without the flag, its text is "".
func secretFlag(f *pflag.Flag) secret.Source {
	const fix = "create it with: openssl rand -hex 32 >FILE"
	if !f.Changed {
		return secret.Fixed("")
	}
	file := secret.File(f.Value.String())
	return secret.Parse(func(texts []string) (string, error) {
		text := strings.TrimSpace(texts[0])
		if !validSecret.MatchString(text) {
			return "", usagef("--%s %q must have one line of 16 to 512 letters, digits or ._~+/=-; %s", f.Name, f.Value, fix)
		}
		return text, nil
	}, func() (string, error) {
		text, err := file()
		if err != nil {
			err = usagef("--%s: %w; %s", f.Name, err, fix)
		}
		return text, err
	})
}
