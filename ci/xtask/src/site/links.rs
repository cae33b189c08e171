//! Checks that each link of a built site leads to a file and an anchor of that site. Links to
//! other sites are not followed, so the check needs no network.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

#[derive(Default)]
pub(super) struct CheckedLinks {
    pub(super) count: usize,
    /// Each broken link, after its page.
    pub(super) broken: Vec<String>,
}

#[derive(Default)]
struct HtmlPage {
    links: Vec<String>,
    anchors: Vec<String>,
}

type HtmlPages = BTreeMap<PathBuf, HtmlPage>;

pub(super) fn check(site: &Path) -> Result<CheckedLinks> {
    let site = site.canonicalize()?;
    let pages = read_pages(&site)?;
    let mut checked = CheckedLinks::default();
    for (file, page) in &pages {
        for link in page.links.iter().filter(|link| !is_external(link)) {
            checked.count += 1;
            if !works(link, file, &site, &pages) {
                let name = file.strip_prefix(&site)?.display();
                checked.broken.push(format!("{name}: {link}"));
            }
        }
    }
    ensure!(checked.count > 0, "{} has no links", site.display());
    Ok(checked)
}

fn is_external(link: &str) -> bool {
    let schemes = ["https://", "http://", "mailto:", "data:"];
    schemes.iter().any(|scheme| link.starts_with(scheme))
}

fn works(link: &str, from: &Path, site: &Path, pages: &HtmlPages) -> bool {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = match path {
        "" => from.to_owned(),
        // An absolute path works only on this machine.
        _ if path.starts_with('/') => return false,
        _ => from.with_file_name(decode(path)),
    };
    let Ok(target) = target.canonicalize() else {
        return false;
    };
    if !target.is_file() || !target.starts_with(site) {
        return false;
    }
    anchor.is_empty()
        || pages
            .get(&target)
            .is_some_and(|page| page.anchors.contains(&decode(anchor)))
}

/// Replaces each `%XX` by its byte.
fn decode(link: &str) -> String {
    let mut pieces = link.split('%');
    let mut bytes = Vec::from(pieces.next().unwrap_or_default());
    for piece in pieces {
        if let Some((digits, rest)) = piece.split_at_checked(2)
            && let Ok(byte) = u8::from_str_radix(digits, 16)
        {
            bytes.push(byte);
            bytes.extend(rest.bytes());
        } else {
            bytes.push(b'%');
            bytes.extend(piece.bytes());
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

fn read_pages(folder: &Path) -> Result<HtmlPages> {
    let mut pages = HtmlPages::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            pages.extend(read_pages(&path)?);
        } else if path
            .extension()
            .is_some_and(|extension| extension == "html")
        {
            let html = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
            pages.insert(path, parse(&html));
        }
    }
    Ok(pages)
}

/// Reads the HTML of mdBook and of our reports, which put every attribute in double quotes.
fn parse(html: &str) -> HtmlPage {
    let mut page = HtmlPage::default();
    for piece in html.split('<').skip(1) {
        let (tag, _) = piece.split_once('>').unwrap_or_default();
        page.links.extend(attribute(tag, " href=\""));
        page.links.extend(attribute(tag, " src=\""));
        page.anchors.extend(attribute(tag, " id=\""));
    }
    page
}

fn attribute(tag: &str, start: &str) -> Option<String> {
    let (_, rest) = tag.split_once(start)?;
    rest.split('"').next().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_missing_files_and_anchors_and_links_that_leave_the_site() {
        let folder = tempfile::tempdir().unwrap();
        let site = folder.path().join("site");
        fs::create_dir_all(site.join("part")).unwrap();
        fs::write(folder.path().join("outside.html"), "").unwrap();
        let other = r##"<h1 id="top"><a href="#top"><a href="../a.html"> id="text""##;
        fs::write(site.join("part/b c.html"), other).unwrap();
        let page = r##"<a href="part/b%20c.html#top"> <a href="https://example.org"> href="text"
            <a href="part/b%20c.html#text"> <a href="#top"> <img src="gone.svg"> <a href="part">
            <a href="../outside.html">"##;
        fs::write(site.join("a.html"), page).unwrap();

        let checked = check(&site).unwrap();
        let broken = [
            "part/b%20c.html#text",
            "#top",
            "gone.svg",
            "part",
            "../outside.html",
        ];
        assert_eq!(checked.broken, broken.map(|link| format!("a.html: {link}")));
        assert_eq!(checked.count, 8);
    }
}
