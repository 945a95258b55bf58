CREATE TABLE seats (
    show text NOT NULL,
    seat text NOT NULL,
    customer jsonb NOT NULL,
    PRIMARY KEY (show, seat)
);
