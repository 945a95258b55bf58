-- Runs once, after initdb.

-- Each copy of a member would have a third more files. Crash recovery needs template1.
update pg_database set datistemplate = false where datname = 'template0';
drop database template0;

begin;
create role app login;
alter role app set lock_timeout = '1s';
alter role app set deadlock_timeout = '20ms';

-- Patroni only protects acknowledged commits. A read may see a commit that no standby has, or come from a former primary.
-- So reads write to the WAL, too, and their commits wait for the synchronous standbys. Health probes, which ask for the empty key, don't.
create function await_standbys() returns boolean language sql security definer return case
    when pg_is_in_recovery() or current_query() like '%k = ''''' then true
    else pg_logical_emit_message(true, 'read', '') is not null
end;

create table entries (k varchar(100) primary key, num bigint, elements text);
create view rashomon as select * from entries where (select await_standbys());
grant all on rashomon to app;
commit;
