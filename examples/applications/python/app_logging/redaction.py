"""Removes secrets from records, and replaces personal data by pseudonyms."""

import hmac
import os
import re
import secrets

# The end of a name counts, so `access_token` is hidden and `token_lifetime` is not.
NAMES = r"password|passwd|secret|token|api[_-]?key|authorization|cookie|otp|(?<![\w-])code"
SECRET_NAME = re.compile(rf"(?:{NAMES})$", re.I)
BEFORE_SECRET = rf"""(?:{NAMES})\\*["']?\s*[:=]\s*|Bearer |\bcode (?:is )?(?=\d{{6}})"""
# The password of a URL, and a JSON Web Token.
BEFORE_SECRET += r"|://[^\s/:@]*:(?=[^\s/@]+@)|(?<![\w-])(?=eyJ[\w-]+\.)"
# A string may be cut, or be inside another one.
QUOTED = r""""(?:\\.|[^"\\])*"?|'(?:\\.|[^'\\])*'?|\\".*?(?:(?<!\\)\\"|$)"""
SECRET = rf"{QUOTED}|(?:Bearer |Basic )?\S+"
SECRET_IN_TEXT = re.compile(f"({BEFORE_SECRET})(?:{SECRET})", re.I | re.S)
EMAIL = r"[\w.+-]{1,64}(?:@|%40)[\w-]+(?:\.[\w-]+)*\.[a-z]{2,}"
# Not the version in `Chrome/120.0.0.0`.
IPV4 = r"(?<![\w.])(?!\d+\.\d+\.0\.0\b)(?:\d{1,3}\.){3}\d{1,3}(?!\.?\w)"
IPV6 = r"(?<![\w:])(?:(?:[0-9a-f]{1,4}:){7}|(?:[0-9a-f]{1,4}:){0,6}[0-9a-f]{0,4}::(?:[0-9a-f]{1,4}:){0,6})[0-9a-f]{1,4}(?![\w.])"
PERSONAL = re.compile(f"{EMAIL}|{IPV4}|{IPV6}", re.I)

# Without a common key, each process has its own pseudonyms.
KEY = os.environ.get("LOG_PSEUDONYM_KEY", "").encode() or secrets.token_bytes(32)


def redact(value):
    """Returns a copy of any value that is safe to log, and that JSON can hold."""
    if isinstance(value, dict):
        return {
            redact(str(name)): "[redacted]" if SECRET_NAME.search(str(name)) else redact(inner)
            for name, inner in value.items()
        }
    if isinstance(value, (list, tuple, set)):
        return [redact(inner) for inner in value]
    if value is None or isinstance(value, (bool, int, float)):
        return value
    return PERSONAL.sub(pseudonym, SECRET_IN_TEXT.sub(r"\1[redacted]", str(value)))


def pseudonym(found: re.Match) -> str:
    return "anon-" + hmac.digest(KEY, found[0].lower().replace("%40", "@").encode(), "sha256").hex()[:16]
