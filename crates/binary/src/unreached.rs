//! Names the largest parts of a program that never ran.
//!
//! A feature is spread over many functions and modules, but their names share a word, such as `defrag`. So a part is all
//! functions with one word in their name.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{CodeCache, CodeMap, Coverage, IndexSet};

/// Shorter words are abbreviations that say little.
const MIN_WORD_LEN: usize = 4;
/// If so many times more blocks ran in another file, a library is only a helper. No workload would reach the rest of it.
const MAIN_FILE_RATIO: usize = 2;
/// Compilers add them to the names of parts and copies of a function.
const SUFFIXES: [&str; 5] = [".cold", ".part.", ".isra.", ".constprop.", ".lto_priv."];

/// Functions of which none ran.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct UnreachedPart {
    /// All of them have it in their name, and no function that ran.
    pub word: String,
    /// Their number, without those of larger parts.
    pub functions: usize,
    /// The number of their basic blocks.
    pub blocks: usize,
    /// The name of the largest one.
    pub largest_function: String,
}

struct FunctionCoverage<'m> {
    name: &'m str,
    blocks: usize,
    is_reached: bool,
}

impl Coverage {
    /// The largest parts of the servers that never ran. It needs names, so it leaves out the files that are not in the cache.
    #[must_use]
    pub fn unreached_parts(&self, cache: &CodeCache, max: usize) -> Vec<UnreachedPart> {
        let max_reached = self.servers().map(|(_, file)| file.reached.0.len()).max().unwrap_or(0);
        let main_files = self.servers().filter(|(_, file)| file.reached.0.len() * MAIN_FILE_RATIO >= max_reached);
        let maps = Vec::from_iter(main_files.filter_map(|(id, file)| Some((cache.get(id)?, &file.reached))));
        let functions = Vec::from_iter(maps.iter().flat_map(|(map, reached)| functions(map, reached)));
        let mut by_word: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (index, function) in functions.iter().enumerate() {
            for word in words(function.name) {
                by_word.entry(word).or_default().push(index);
            }
        }
        by_word.retain(|_, members| members.iter().all(|index| !functions[*index].is_reached));

        let size = |members: &[usize]| members.iter().map(|index| functions[*index].blocks).sum::<usize>();
        let mut parts = Vec::new();
        while parts.len() < max
            && let Some((word, members)) = by_word.iter().min_by_key(|(_, members)| Reverse(size(members)))
            && let Some(largest) = members.iter().map(|index| &functions[*index]).max_by_key(|function| function.blocks)
        {
            let largest_function = largest.name.into();
            parts.push(UnreachedPart {
                word: word.clone(),
                functions: members.len(),
                blocks: size(members),
                largest_function,
            });
            // Otherwise each word of a long name would list the same functions.
            let listed = members.clone();
            for members in by_word.values_mut() {
                members.retain(|index| listed.binary_search(index).is_err());
            }
        }
        parts
    }
}

fn functions<'m>(map: &'m CodeMap, reached: &IndexSet) -> Vec<FunctionCoverage<'m>> {
    let starts = Vec::from_iter(map.functions.iter().filter_map(|entry| map.block_at(entry.offset)));
    let ends = starts.iter().copied().skip(1).chain([map.blocks.len()]);
    let function = |((start, end), name): ((&usize, usize), &'m String)| {
        let is_reached = reached.0.range(*start as u32..end as u32).next().is_some();
        FunctionCoverage { name, blocks: end - start, is_reached }
    };
    starts.iter().zip(ends).zip(&map.names).map(function).collect()
}

/// `store`, `compact` and `index` for `store.compactIndex`.
fn words(name: &str) -> BTreeSet<String> {
    let name = SUFFIXES.iter().fold(name, |name, suffix| name.split(suffix).next().unwrap_or(name));
    let is_same_word = |before: &u8, next: &u8| {
        before.is_ascii_alphanumeric()
            && next.is_ascii_alphanumeric()
            && (before.is_ascii_uppercase() || !next.is_ascii_uppercase())
    };
    let words = name.as_bytes().chunk_by(is_same_word).filter(|word| word.len() >= MIN_WORD_LEN);
    words.map(|word| String::from_utf8_lossy(word).to_ascii_lowercase()).collect()
}
