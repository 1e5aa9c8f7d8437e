package command

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"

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
	if cfg.Token, err = readSecretFlag(cmd, "link-token-file"); err != nil {
		return err
	}
	if cfg.ProxySecret, err = readSecretFlag(cmd, "proxy-secret-file"); err != nil {
		return err
	}
	if cfg.Token != "" && cfg.Token == cfg.ProxySecret {
		return usagef("the token equals the proxy's secret, so its users could choose any name: use two secrets")
	}
	cfg.Actions, err = openActionLog(cmd)
	return err
}

// readSecretFlag reads the file that a flag names. It returns "" without the flag.
func readSecretFlag(cmd *cobra.Command, name string) (string, error) {
	const fix = "create it with: openssl rand -hex 32 >FILE"
	f := cmd.Flag(name)
	if !f.Changed {
		return "", nil
	}
	text, err := readSmallText(cmd.Context(), f.Value.String())
	if err != nil {
		return "", usagef("--%s: %w; %s", name, err, fix)
	}
	secret := strings.TrimSpace(string(text))
	if !validSecret.MatchString(secret) {
		return "", usagef("--%s %q must have one line of 16 to 512 letters, digits or ._~+/=-; %s", name, f.Value, fix)
	}
	return secret, nil
}
