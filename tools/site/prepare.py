"""Usage: prepare.py DIRECTORY

Writes the manual's pages to DIRECTORY in the form that the site generator reads. The originals are written for GitHub
and for the tests that run their examples. Files outside the manual become pages too if a link leads to them, so the
site needs no other host.
"""

import posixpath
import re
import shutil
import sys
import textwrap
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
ASSETS = {
    "site.css": "site.css",
    "mermaid.js": "node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js",
    "mermaid-LICENSE.txt": "node_modules/@mermaid-js/tiny/LICENSE",
    "iframe-worker.js": "node_modules/iframe-worker/shim/index.js",
    "iframe-worker-LICENSE.txt": "node_modules/iframe-worker/LICENSE",
}
IMAGES = (".png", ".svg")
TABS = {"python": "Python", "ts": "TypeScript", "go": "Go"}
UNSEARCHED = "---\nsearch:\n  exclude: true\n---\n"

# A comment may contain code blocks, and a code block may contain comments, so whichever starts first counts.
BLOCK = re.compile(r"^(<!--.*?-->\n| *```.*?^ *```\n)", re.MULTILINE | re.DOTALL)
FENCE = re.compile(r"```(\w*)(?: file=(\S+)| cluster| compose| systemd)?\n")
LINK = re.compile(r"`[^`\n]*`|\]\(([^)\s:#]+)(#[^)\s]*)?\)")


def place(source: str) -> str:
    """Returns the path among the pages for a file of the repository."""
    if not source.endswith((".md", *IMAGES)):
        source += ".md"
    if source.startswith("docs/"):
        return source.removeprefix("docs/")
    return "repository/" + source.replace("README.md", "readme-file.md")  # A README would become an index.


def relative(target: str, source: str) -> str:
    return posixpath.relpath(target, posixpath.dirname(place(source)) or ".")


def relink(prose: str, source: str, linked: list[str]) -> str:
    """Points the links at their targets' places, and adds those targets to linked."""

    def replace(link: re.Match[str]) -> str:
        if not link[1]:
            return link[0]
        target = posixpath.normpath(posixpath.join(posixpath.dirname(source), link[1]))
        if not (ROOT / target).is_file():
            sys.exit(f"{source} links to {link[1]}, which is not a file")
        linked.append(target)
        return f"]({relative(place(target), source)}{link[2] or ''})"

    return LINK.sub(replace, prose)


def code(blocks: list[str]) -> str:
    """Returns adjacent code blocks, as tabs if each is in another of the clients' languages."""
    fences = [FENCE.match(block) for block in blocks]
    languages = [fence[1] if fence else "" for fence in fences]
    tabbed = len(blocks) > 1 and len(set(languages) & set(TABS)) == len(blocks)
    text = ""
    for block, fence in zip(blocks, fences, strict=True):
        if fence:
            title = f' title="{fence[2]}"' if fence[2] and not fence[2].startswith("snippet.") else ""
            block = f"```{fence[1]}{title}\n{block[fence.end() :]}"
            if tabbed:
                block = f'=== "{TABS[fence[1]]}"\n\n{textwrap.indent(block, "    ")}'
        text += f"\n{block}\n"
    return text


def convert(source: str, linked: list[str]) -> str:
    original = (ROOT / source).read_text(encoding="utf-8")
    if not source.endswith(".md"):
        return f"{UNSEARCHED}# {source}\n\n````{Path(source).suffix[1:]}\n{original}````\n"
    for_users = source.startswith("docs/") and not source.startswith("docs/contributing/")
    text = "" if for_users or source == "CHANGELOG.md" else UNSEARCHED
    blocks: list[str] = []
    for i, part in enumerate(BLOCK.split(original)):
        if i % 2 == 0 and part.strip():
            text += code(blocks) + relink(part, source, linked)
            blocks = []
        elif part.lstrip().startswith("```"):
            blocks.append(part)
    text += code(blocks)
    if "```mermaid" in text:  # The theme would otherwise download it.
        text += f'\n<script src="{relative("assets/mermaid.js", source)}"></script>\n'
    return text


def main(pages: Path) -> None:
    (pages / "assets").mkdir(parents=True)
    for name, source in ASSETS.items():
        shutil.copyfile(HERE / source, pages / "assets" / name)
    sources = [path.relative_to(ROOT).as_posix() for path in ROOT.glob("docs/**/*.md")]
    while sources:
        source = sources.pop()
        page = pages / place(source)
        if page.exists():
            continue
        page.parent.mkdir(parents=True, exist_ok=True)
        if source.endswith(IMAGES):
            shutil.copyfile(ROOT / source, page)
        else:
            page.write_text(convert(source, sources), encoding="utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
